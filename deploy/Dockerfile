# A container image of KvNode. The context "program" is the directory that has the native program. In this directory:
#   docker build --tag kvnode:1.3.0 --build-context program=../artifacts/release .
FROM debian:bookworm-slim
# The authorities that sign the certificates of rediss:// sources and https:// mirrors, and redis-cli for the health checks of Redis's users.
RUN apt-get update && apt-get install --yes --no-install-recommends ca-certificates redis-tools && rm -rf /var/lib/apt/lists/*
COPY --from=program kvnode /usr/bin/kvnode
COPY docker-entrypoint.sh healthcheck.sh redis-defaults.conf /usr/lib/kvnode/
RUN for name in docker-entrypoint.sh redis-server valkey-server; do ln -s /usr/lib/kvnode/docker-entrypoint.sh /usr/local/bin/$name; done \
    && ln -s /usr/bin/redis-cli /usr/local/bin/valkey-cli
RUN useradd --system --uid 4920 --home-dir /data --create-home kvnode
USER 4920
WORKDIR /data
VOLUME /data
# Every flag is a variable. Other machines are served once there is a password: KVNODE_REQUIREPASS.
ENV KVNODE_ADDR=0.0.0.0:4920 KVNODE_HTTP=0.0.0.0:7379 KVNODE_DATA=/data
EXPOSE 4920 6379 7379
# A node answers once it has read its log, which may take long after a crash.
HEALTHCHECK --interval=5s --timeout=15s --start-period=10m CMD ["/usr/lib/kvnode/healthcheck.sh"]
ENTRYPOINT ["/usr/local/bin/docker-entrypoint.sh"]
