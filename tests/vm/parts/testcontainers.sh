#!/usr/bin/env bash
# Testcontainers for Node.js starts Redis's image, and then the -redis image in its place.
set -euo pipefail

# shellcheck source=tests/vm/checks.sh
source /share/tests/vm/checks.sh
trap remove_containers EXIT
cd /share/testcontainers

# The guest cannot pull the image of the reaper.
export TESTCONTAINERS_RYUK_DISABLED=true TESTCONTAINERS_HOST_OVERRIDE=127.0.0.1

need_image redis
for tried in redis:8.8 "$image-redis"; do
    expect "the containers of $tried" "OK value?data write?exit 0" "$(outcome bin/node start.js "$tried")"
done
