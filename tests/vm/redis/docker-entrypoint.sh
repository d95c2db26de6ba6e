#!/usr/bin/env bash
# Redis's image runs the server as the user redis, who gets the volume. Its server is compiled without the protected mode.
set -euo pipefail

case $1 in
    redis-server) shift ;;
    -* | *.conf) ;;
    *) exec "$@" ;;
esac
set -- redis-server "$@" --protected-mode no
[ "$EUID" = 0 ] || exec "$@"
chown -R redis /data
exec setpriv --reuid redis --regid redis --clear-groups "$@"
