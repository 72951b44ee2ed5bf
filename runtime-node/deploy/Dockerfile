# The server as a container image. Build it from the root of the repository:
#   docker build -f runtime-node/deploy/Dockerfile -t quorate .
# It runs as an unprivileged user and stores its data in /var/lib/quorate. Every flag can be set as a QUORATE_… variable.
# Clients outside the container are served only with ETCD_ROOT_PASSWORD, required certificates, or ALLOW_NONE_AUTHENTICATION=yes.
FROM node:24-bookworm-slim AS package
WORKDIR /src
COPY . .
# npm pack compiles the sources. The image contains the published package, without sources, tests and tools.
RUN npm ci --no-audit --no-fund && mkdir /package && npm pack --pack-destination /package

FROM node:24-bookworm-slim
RUN --mount=type=bind,from=package,source=/package,target=/package \
  npm install --global --omit=dev --no-audit --no-fund /package/*.tgz \
  && npm cache clean --force \
  && install -d -o node -g node -m 0700 /var/lib/quorate
USER node
# Port 2381 serves only health and metrics, over plain HTTP even if the client port uses TLS. The health check needs it.
# Flags, QUORATE_… variables and a settings file all take precedence over QUORATE_DEFAULT_… variables.
ENV NODE_ENV=production \
  MALLOC_ARENA_MAX=1 \
  QUORATE_DEFAULT_DATA_DIR=/var/lib/quorate \
  QUORATE_DEFAULT_LISTEN_CLIENT_URLS=http://0.0.0.0:2379 \
  QUORATE_DEFAULT_LISTEN_METRICS_URLS=http://0.0.0.0:2381
VOLUME /var/lib/quorate
EXPOSE 2379 2380 2381
HEALTHCHECK --interval=10s --timeout=3s --start-period=30s --retries=3 \
  CMD ["node", "-e", "fetch('http://127.0.0.1:2381/health').then(({ ok }) => process.exit(ok ? 0 : 1), () => process.exit(1))"]
# On SIGTERM, the member transfers leadership, finishes running jobs and requests, and exits. Allow it 30 s (--stop-timeout 30).
STOPSIGNAL SIGTERM
ENTRYPOINT ["quorate"]
CMD ["serve"]
