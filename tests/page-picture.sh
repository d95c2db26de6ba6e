#!/usr/bin/env bash
# Makes docs/page.png, the picture of the web UI: three nodes of the present sources under load, in Chromium. It takes two minutes.
# KVNODE_BIN names another program.
set -euo pipefail
cd "$(dirname "$0")/.."

[ -e artifacts/clients/installed ] || tests/clients.sh
if [ -z "${KVNODE_BIN:-}" ]; then
    ./build.sh
    KVNODE_BIN=$PWD/run.sh
fi
NODE_PATH=artifacts/clients/node_modules exec node tests/KvNode.Clients.Tests/scripts/page-picture.js "$KVNODE_BIN" docs/page.png
