#!/usr/bin/env bash
# Installs the client libraries that tests/KvNode.Clients.Tests uses: those of Debian, and npm packages in artifacts/clients.
# The file "installed" there says that they are complete. Redis's exporter and Prometheus are unpacked there too: their packages would start services.
# Debian has Sidekiq for Ruby, and not Resque.
set -euo pipefail

source "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/tools.sh"
target=$root/artifacts/clients

rm -f "$target/installed"
need_command redis-cli redis-tools
need_node || die 69 "the client libraries need Node.js 26 or later: install it with its npm, or install micromamba"
need_command chromium chromium
/usr/bin/python3 -c 'import redis, celery, rq' 2>/dev/null ||
    install_packages "redis-py, Celery or RQ" python3-redis python3-celery python3-rq
need_command sidekiq ruby-sidekiq
php -r 'require "Illuminate/Queue/autoload.php"; require "Illuminate/Redis/autoload.php"; require "Illuminate/Events/autoload.php"; new Redis();' >/dev/null 2>&1 ||
    install_packages "Laravel's queue" php-cli php-redis php-illuminate-queue php-illuminate-redis php-illuminate-events

mkdir -p "$target"
if [ ! -x "$target/exporter/usr/bin/prometheus-redis-exporter" ]; then
    quietly unpack_package prometheus-redis-exporter "$target/exporter" || die 69 "the package prometheus-redis-exporter cannot be fetched (see above)"
fi
if [ ! -x "$target/prometheus/usr/bin/promtool" ]; then
    quietly unpack_package prometheus "$target/prometheus" || die 69 "the package prometheus cannot be fetched (see above)"
fi
need_npm_packages
touch "$target/installed"
