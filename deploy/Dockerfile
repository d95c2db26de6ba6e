# The container images of KvNode. "./build.sh release" puts this file and the native program into artifacts/release/image. In that directory:
#   docker build --tag kvnode:1.7.0 .
#   docker build --tag kvnode:1.7.0-redis --target redis .
# The image gets the program of its platform. For several platforms, add the other program and its LICENSE with the suffix -amd64 or -arm64.

# With BuildKit, --build-context program=DIRECTORY takes the place of this stage.
FROM scratch AS program
COPY kvnode* LICENSE* /

# A program of another architecture would give an image that cannot start. Bytes 18 and 19 of an ELF file name its architecture.
FROM debian:bookworm-slim AS chosen
# Only BuildKit sets this. Without it the base image tells the platform.
ARG TARGETARCH
COPY --from=program kvnode* LICENSE* /programs/
RUN target=${TARGETARCH:-$(dpkg --print-architecture)} && cd /programs \
    && if [ -f "kvnode-$target" ]; then suffix=-$target; else suffix=; fi \
    && case $target:$(od -An -tx1 -j18 -N2 "kvnode$suffix") in \
        "amd64: 3e 00" | "arm64: b7 00") ;; \
        *) echo "kvnode: the image is for $target, but its context has no program for $target: use the tarball or .deb for $target, or another --platform" >&2; exit 1 ;; \
    esac \
    && install -D "kvnode$suffix" /chosen/bin/kvnode && mkdir /chosen/doc \
    && if [ -f "LICENSE$suffix" ]; then cp "LICENSE$suffix" /chosen/doc/LICENSE; fi

FROM debian:bookworm-slim AS common
# The authorities that sign the certificates of rediss:// sources and https:// mirrors, and redis-cli for the health checks of Redis's users.
RUN apt-get update && apt-get install --yes --no-install-recommends ca-certificates redis-tools && rm -rf /var/lib/apt/lists/*
COPY --from=chosen /chosen/bin/kvnode /usr/bin/kvnode
COPY --from=chosen /chosen/doc /usr/share/doc/kvnode/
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
