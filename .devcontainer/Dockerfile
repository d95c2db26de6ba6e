# The tests compare with Debian 12's Redis 7.0. The SDK's own image is an Ubuntu.
FROM debian:12

COPY --from=mcr.microsoft.com/dotnet/sdk:11.0 /usr/share/dotnet /usr/share/dotnet
RUN ln -s /usr/share/dotnet/dotnet /usr/bin/dotnet \
    && apt-get update \
    && apt-get install -y --no-install-recommends \
        ca-certificates curl gcc git iproute2 libc6-dev libicu72 liblmdb0 liblua5.1-0 lz4 openssl redis-server redis-tools
