#!/usr/bin/env bash
# Runs in the guest at its first boot, the only one whose changes stay on the disk.
set -euo pipefail

install -D /share/docker-compose /usr/local/lib/docker/cli-plugins/docker-compose
docker import --change 'CMD ["bash"]' --change 'ENV PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin' base.tar debian:bookworm-slim
rm base.tar
docker build --tag redis:8.8 /share/redis
systemctl stop docker.socket docker.service containerd.service
sync
