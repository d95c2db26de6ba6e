#!/usr/bin/env bash
# The first part of the chart's hook. It removes the members whose pods the release does not have. The chart sets these variables:
#   NAME, DOMAIN     the pod with the number N is NAME-N.DOMAIN
#   MEMBERS          the pods that stay, and MEMBERS_MAX that a release can have
#   WHEN             "before" Helm changes the StatefulSet, or "after" it
#   HOOK_SECONDS     when to give up
#   KNOWN_HOST       a name that resolves whenever DNS works
# The run "after" is for a removed node whose container has started again in between, and so has joined again.
set -euo pipefail

host() { echo "$NAME-$1.$DOMAIN"; }

exists() { getent hosts "$(host "$1")" >/dev/null; }

listens() { timeout 2 bash -c ': <"/dev/tcp/$0/4920"' "$(host "$1")" 2>/dev/null; }

ask() { timeout 15 kvnode cli "$(host "$1"):4920" "${@:2}" | tr -d '\r'; }

# any_surplus_pod test
any_surplus_pod() {
    local pod
    for ((pod = MEMBERS; pod < MEMBERS_MAX; pod++)); do
        ! "$1" "$pod" || return 0
    done
    return 1
}

# Sets "clusters", "leader" and "surplus". The last is by the leader's list of members: that of a follower may be old.
survey() {
    local pod info
    leader='' surplus='' clusters=''
    for ((pod = 0; pod < MEMBERS_MAX; pod++)); do
        listens "$pod" && info=$(ask "$pod" INFO raft) || continue
        grep -qx raft_removed:1 <<<"$info" || clusters+=$(sed -n 's/^raft_cluster_id:\(.*[1-9a-f].*\)/ \1/p' <<<"$info")
        if grep -qx raft_role:leader <<<"$info"; then
            leader=$pod
            surplus=$(sed -n "s/^raft_member[0-9]*:.*,addr=\($NAME-\([0-9]*\)\.[^,]*\),.*/\2 \1/p" <<<"$info" | sort -rn | while read -r number address; do
                [ "$number" -lt "$MEMBERS" ] || echo "$address"
            done)
        elif [ "$pod" -lt "$MEMBERS" ] && grep -qx raft_removed:1 <<<"$info"; then
            # An upgrade has failed after this hook. The node joins again at its next start.
            echo "restarting $NAME-$pod, which was removed and stays"
            ask "$pod" SHUTDOWN || true
        fi
    done
}

remove_members() {
    for ((round = 1; SECONDS < HOOK_SECONDS; round++)); do
        waits=''
        [ "$WHEN" = before ] || ! any_surplus_pod listens || waits="a pod beyond the first $MEMBERS still runs"
        survey
        # shellcheck disable=SC2086 # One id a line.
        if [ "$(printf '%s\n' $clusters | sort -u | wc -l)" -gt 1 ]; then
            echo "the pods are in different clusters:$clusters. Delete the volumes and pods of the wrong one"
            exit 1
        fi
        if [ -z "$leader" ]; then
            # A cluster that is down must not block the upgrade that mends it.
            if [ "$round" -ge 5 ] && getent hosts "$KNOWN_HOST" >/dev/null && ! any_surplus_pod exists; then
                echo "no leader answers or takes the password of the Secret, and no pod is to be stopped: the members stay as they are"
                return
            fi
            waits="no leader answers, or none takes the password of the Secret"
        fi
        for address in $surplus; do
            echo "removing $address"
            ask "$leader" RAFT SERVER REMOVE "$address" || waits="the cluster does not remove $address"
        done
        if [ -n "$waits" ]; then
            echo "$waits"
            sleep 1
        elif [ -z "$surplus" ]; then
            echo "no member is beyond the first $MEMBERS pods"
            return
        fi
    done
    echo "giving up after $HOOK_SECONDS seconds: ${waits:-members are left}"
    exit 1
}
