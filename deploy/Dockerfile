# The container images of KvNode. "./build.sh release" puts this file and the native program into artifacts/release/image. In that directory:
#   docker build --tag kvnode:1.5.0 .
#   docker build --tag kvnode:1.5.0-redis --target redis .

# With BuildKit, --build-context program=DIRECTORY takes the place of this stage.
FROM scratch AS program
COPY kvnode LICENSE /

FROM debian:bookworm-slim AS common
# The authorities that sign the certificates of rediss:// sources and https:// mirrors, and redis-cli for the health checks of Redis's users.
RUN apt-get update && apt-get install --yes --no-install-recommends ca-certificates redis-tools && rm -rf /var/lib/apt/lists/*
COPY --from=program kvnode /usr/bin/kvnode
COPY --from=program LICENSE* /usr/share/doc/kvnode/
COPY *.sh *.conf /usr/lib/kvnode/
RUN for name in docker-entrypoint.sh redis-server valkey-server; do ln -s /usr/lib/kvnode/docker-entrypoint.sh /usr/local/bin/$name; done \
    && ln -s /usr/bin/redis-cli /usr/local/bin/valkey-cli
WORKDIR /data
# A node answers once it has read its log, which may take long after a crash.
HEALTHCHECK --interval=5s --timeout=15s --start-period=10m CMD ["/usr/lib/kvnode/healthcheck.sh"]
ENTRYPOINT ["/usr/local/bin/docker-entrypoint.sh"]

# The user, port and command of Redis's image. Debian's redis-tools has made the user, with another id.
FROM common AS redis
RUN groupmod --gid 999 redis && usermod --uid 999 --home /data redis && chown redis:redis /data \
    && ln -sf /usr/lib/kvnode/redis-entrypoint.sh /usr/local/bin/docker-entrypoint.sh
VOLUME /data
ENV KVNODE_CONFIG=/usr/lib/kvnode/redis-image.conf
EXPOSE 6379
CMD ["redis-server"]

# The last stage is the default target.
FROM common AS kvnode
RUN useradd --system --uid 4920 --home-dir /data kvnode && chown kvnode:kvnode /data
USER 4920
VOLUME /data
# Every flag is a variable. Other machines are served once there is a password: KVNODE_REQUIREPASS.
# The star is IPv4 and IPv6, as an empty host is. By it the entry point tells these defaults from a user's own ":4920".
ENV KVNODE_ADDR=*:4920 KVNODE_HTTP=*:7379 KVNODE_DATA=/data
EXPOSE 4920 6379 7379
