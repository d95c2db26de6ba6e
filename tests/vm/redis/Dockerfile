# Stands for Redis's own image, because the guest reaches no registry. It has the real server, and that image's user, volume and command.
FROM debian:bookworm-slim
COPY redis-server redis-cli docker-entrypoint.sh /usr/local/bin/
COPY lib* /usr/local/lib/
RUN groupmod --gid 999 redis && usermod --uid 999 redis && install -d -o redis -g redis /data
VOLUME /data
WORKDIR /data
EXPOSE 6379
ENTRYPOINT ["docker-entrypoint.sh"]
CMD ["redis-server"]
