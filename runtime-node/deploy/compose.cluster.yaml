# Three members on one machine, for experiments. In production, run each on its own machine, so that the cluster survives the loss of one.
#   docker compose -f runtime-node/deploy/compose.cluster.yaml up --build
#   docker compose -f runtime-node/deploy/compose.cluster.yaml kill a     # the other two continue
name: quorate-cluster
# The image has its own tag, so that Compose builds it: an earlier one ignores the variables below, and each member would start alone.
x-member: &member
  image: quorate:cluster
  restart: unless-stopped
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  stop_grace_period: 30s
# Flags, QUORATE_… variables and a settings file all take precedence over QUORATE_DEFAULT_… variables.
x-environment: &environment # There are neither users nor certificates, so the ports are only reachable from this machine.
  ALLOW_NONE_AUTHENTICATION: "yes"
  QUORATE_DEFAULT_INITIAL_CLUSTER: a=http://a:2380,b=http://b:2380,c=http://c:2380
  QUORATE_DEFAULT_INITIAL_CLUSTER_TOKEN: quorate-cluster
  QUORATE_DEFAULT_LISTEN_PEER_URLS: http://0.0.0.0:2380
services:
  a:
    <<: *member
    build:
      context: ../..
      dockerfile: runtime-node/deploy/Dockerfile
    environment:
      <<: *environment
      QUORATE_DEFAULT_NAME: a
      QUORATE_DEFAULT_INITIAL_ADVERTISE_PEER_URLS: http://a:2380
      QUORATE_DEFAULT_ADVERTISE_CLIENT_URLS: http://127.0.0.1:12379
    ports: ["127.0.0.1:12379:2379"]
    volumes: ["a:/var/lib/quorate"]
  b:
    <<: *member
    depends_on: [a]
    environment:
      <<: *environment
      QUORATE_DEFAULT_NAME: b
      QUORATE_DEFAULT_INITIAL_ADVERTISE_PEER_URLS: http://b:2380
      QUORATE_DEFAULT_ADVERTISE_CLIENT_URLS: http://127.0.0.1:22379
    ports: ["127.0.0.1:22379:2379"]
    volumes: ["b:/var/lib/quorate"]
  c:
    <<: *member
    depends_on: [a]
    environment:
      <<: *environment
      QUORATE_DEFAULT_NAME: c
      QUORATE_DEFAULT_INITIAL_ADVERTISE_PEER_URLS: http://c:2380
      QUORATE_DEFAULT_ADVERTISE_CLIENT_URLS: http://127.0.0.1:32379
    ports: ["127.0.0.1:32379:2379"]
    volumes: ["c:/var/lib/quorate"]
volumes:
  a: {}
  b: {}
  c: {}
