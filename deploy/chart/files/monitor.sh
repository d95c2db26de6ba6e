#!/usr/bin/env bash
# The part of the chart's hook that gives Prometheus a user of its own. It stands between members.sh and shards.sh, which calls it.
#   MONITOR_TOKEN   USER:PASSWORD
set -euo pipefail

# has_monitor shard: the user can log in there.
has_monitor() {
    KVNODE_CLI_USER=${MONITOR_TOKEN%%:*} REDISCLI_AUTH=${MONITOR_TOKEN#*:} in_shard "$1" ask_any INFO server >/dev/null
}

# Each shard has its own users. One that has this user already needs no login as "default". Sets "waits".
add_monitor() {
    local shard hash
    hash=$(printf %s "${MONITOR_TOKEN#*:}" | sha256sum | cut -d ' ' -f 1)
    for ((shard = 0; shard < SHARDS; shard++)); do
        # shellcheck disable=SC2034 # The function repeat reads it.
        has_monitor "$shard" || in_shard "$shard" ask_any ACL SETUSER "${MONITOR_TOKEN%%:*}" reset on "#$hash" +info >/dev/null ||
            waits="shard $shard lacks the user for Prometheus: no leader answers, or none takes the password of the Secret"
    done
}
