#!/usr/bin/env bash
# The README's Compose line on Debian 12's Docker, and the recovery of docs/recovery.md.
set -euo pipefail

# shellcheck source=tests/vm/checks.sh
source /share/tests/vm/checks.sh
trap remove_containers EXIT
cd /share

compose() { docker compose --progress quiet -f deploy/compose.yaml "$@"; }

eval "$(grep '^PASSWORD=.* docker compose' README.md)"
CLUSTER_SECRET=$(docker exec kvnode-node1-1 printenv KVNODE_CLUSTER_SECRET)
export PASSWORD=choose-one REDISCLI_AUTH=choose-one CLUSTER_SECRET
expect "a write at each node" "1 2 3" "$(for port in 4920 4921 4922; do redis-cli -p $port INCR visits; done | xargs)"

compose stop node1
expect "the exit code of a stopped node" 0 "$(docker inspect --format '{{.State.ExitCode}}' kvnode-node1-1)"
compose down --volumes node1
compose up --wait --no-build
eventually "a node without its volume votes again" 200 curl --silent --output /dev/null --write-out '%{http_code}' 127.0.0.1:7379/readyz
expect "a write at that node" 4 "$(redis-cli -p 4920 INCR visits)"
expect "the node that will survive" 4 "$(redis-cli -p 4922 GET visits)"

compose down --volumes node1 node2
expect "the volumes that are left" kvnode_node3 "$(docker volume ls --quiet --filter name=kvnode_)"
eval "$(lines_of docs/recovery.md 'stop node3$' 'up --wait')"
expect "a write after the recovery" 5 "$(redis-cli -p 4921 INCR visits)"
