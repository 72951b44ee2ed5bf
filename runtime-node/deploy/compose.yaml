# One member, with its data in a volume:
#   docker compose -f runtime-node/deploy/compose.yaml up --build
# Every client has full access, so the port is only reachable from this machine. Before you change that, replace
# ALLOW_NONE_AUTHENTICATION with ETCD_ROOT_PASSWORD.
name: quorate
services:
  quorate:
    image: quorate
    build:
      context: ../..
      dockerfile: runtime-node/deploy/Dockerfile
    environment:
      ALLOW_NONE_AUTHENTICATION: "yes"
    ports: ["127.0.0.1:2379:2379"]
    volumes: ["data:/var/lib/quorate"]
    restart: unless-stopped
    read_only: true
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    stop_grace_period: 30s
volumes:
  data: {}
