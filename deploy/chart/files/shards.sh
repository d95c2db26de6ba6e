#!/usr/bin/env bash
# The last part of the chart's hook, after members.sh and monitor.sh. It removes the shards that the release does not have, and gives slots to new ones.
#   SHARDS                     the shards that stay. The pods of a shard K above 0 are NAME-sK-N.DOMAIN
#   ACCEPT, REBALANCE, DRAIN   the values of these names
set -euo pipefail

first=$NAME

name_of() { if [ "$1" = 0 ]; then echo "$first"; else echo "$first-s$1"; fi; }

# in_shard number command...
in_shard() { NAME=$(name_of "$1") "${@:2}"; }

has_pod() { MEMBERS=0 any_surplus_pod exists; }

# ask_any command...: the reply of the first pod that has one.
ask_any() {
    local pod
    for ((pod = 0; pod < MEMBERS_MAX; pod++)); do
        ! listens "$pod" || ! ask "$pod" "$@" 2>/dev/null || return 0
    done
    return 1
}

# Sets "leaders", "counts" and "ids" by the number of each shard that works, "down" for each other one, and "targets" of moves.
# Shards of other releases are only in "foreign", as flags that keep their slots where they are.
read_layout() {
    local reply name value shard='' part=''
    local -A field
    leaders=() counts=() ids=() down=() foreign=() targets=''
    reply=$(in_shard 0 ask_any CLUSTER OVERVIEW) || return 1
    while read -r name; do
        case $name in '') continue ;; members | moves) part=$name && continue ;; id) part='' ;; esac
        read -r value || true
        case $part.$name in
            .*) field[$name]=$value ;;
            moves.target) targets+=" $value" ;;
            members.address)
                [[ $value =~ ^$first(-s([0-9]+))?-[0-9]+\.$DOMAIN:4920$ ]] || { foreign+=(--except "$value") && continue; }
                shard=${BASH_REMATCH[2]:-0}
                if [ "${field[state]}" = ok ] && [ -n "${field[leader]}" ]; then
                    leaders[shard]=${field[leader]} counts[shard]=${field[slot-count]} ids[shard]=${field[id]}
                else
                    down[shard]=${field[id]}
                fi
                ;;
        esac
    done <<<"$reply"
}

# reshard action address...: it ends the hook if the action fails, and returns 1 if the hook's time is over first.
reshard() {
    local code=0
    timeout $((HOOK_SECONDS > SECONDS ? HOOK_SECONDS - SECONDS : 1)) kvnode shards "$@" --wait 0 "${foreign[@]}" || code=$?
    case $code in
        0) return 0 ;;
        124) return 1 ;;
    esac
    exit 1
}

# A shard goes only when the others have forgotten it. Sets "waits".
remove_shards() {
    local shard keys full='' leaving=()
    read_layout || true
    for shard in "${!down[@]}"; do
        ((shard < SHARDS)) || waits="shard $shard (${down[shard]}) is down, and may have slots. Bring it back, or give it up with CLUSTER FORGET"
    done
    for shard in "${!leaders[@]}"; do
        ((shard >= SHARDS)) || continue
        leaving+=("${leaders[shard]}")
        [[ ${counts[shard]} = 0 && $targets != *"${ids[shard]}"* ]] || full+=" $shard"
    done
    if [ -n "$full" ] && [ "$DRAIN" != true ]; then
        echo "shards=$SHARDS would stop shard$full, which has slots. Move them away, or let this hook do that with drain=true"
        exit 1
    fi
    if [ -z "$waits" ] && [ "${#leaving[@]}" != 0 ]; then
        reshard drain "${leaving[@]}" || waits="the shards are not drained yet. Queued moves go on: repeat the upgrade when 'kvnode shards' shows none"
    fi

    # Shard 0 may not answer, or may have lost its volumes and know no other one.
    for ((shard = SHARDS; ${#waits} == 0; shard++)); do
        in_shard "$shard" has_pod || break
        keys=$(in_shard "$shard" ask_any INFO shards keyspace) && ! grep -q '^db0:\|^shard_id:' <<<"$keys" ||
            waits="shard $shard does not answer, has keys, or is still a shard"
    done
}

# The pods of a second shard meet the first one as soon as they run, so this is the last moment to refuse. The same upgrade gives each pod
# --meet and --cluster-mode. Without the latter a pod may have counted no requests, so "unchecked" stops nothing either.
check_growth() {
    local pod
    for ((pod = 0; pod < MEMBERS_MAX; pod++)); do
        listens "$pod" || continue
        kvnode shards check --accept "meet,unchecked${ACCEPT:+,$ACCEPT}" "$(host "$pod"):4920" && return
        echo "shards=$SHARDS is refused, and nothing has changed. In the chart, --accept requests,feeds is --set 'accept={requests,feeds}'"
        exit 1
    done
    # A cluster that is down must not block the upgrade that mends it.
    echo "no pod of shard 0 runs, so nothing is checked"
}

# meet_again shard: a removed shard meets the others by itself only when its pods start.
meet_again() {
    if in_shard "$1" ask_any CLUSTER INFO | grep -qx cluster_slots_assigned:0 && ((${#leaders[@]} > 1 || $1 == 1)); then
        in_shard "$1" ask_any CLUSTER MEET "$(in_shard 0 host 0)" 4920 || true
    fi
}

# An earlier upgrade may have failed after its drain. The pods of a removed shard are not ready, so Helm would wait for them in vain.
keep_shards() {
    local shard
    read_layout || return 0
    for ((shard = 1; shard < SHARDS; shard++)); do
        if [ -z "${leaders[shard]:-}${down[shard]:-}" ] && in_shard "$shard" has_pod; then
            meet_again "$shard"
        fi
    done
}

# New shards meet the others by themselves. Sets "waits".
add_shards() {
    local shard empty=''
    read_layout || { waits="no pod of shard 0 shows the shards" && return; }
    for ((shard = 0; shard < SHARDS; shard++)); do
        if [ -z "${leaders[shard]:-}${down[shard]:-}" ]; then
            waits="shard $shard has not met the others yet. If it does not, the log of its leader says why"
            meet_again "$shard"
        elif [ "${counts[shard]:-}" = 0 ] && [[ $targets != *"${ids[shard]}"* ]]; then
            empty+=" $shard"
        fi
    done
    [ -z "$waits" ] && [ -n "$empty" ] && [ "$REBALANCE" = true ] || return 0
    if [ "${#down[@]}" != 0 ]; then
        waits="shard ${!down[*]} is down or suspended, so no slots are moved"
    elif ! reshard rebalance "${leaders[0]}"; then
        # Large moves take longer than a hook may.
        read_layout || true
        [ -n "$targets" ] || { waits="no slots are moving" && return; }
        echo "the moves go on without this hook. 'kvnode shards' shows how far they are"
    fi
}

# repeat step: until it waits for nothing.
repeat() {
    while waits='' && "$1" && [ -n "$waits" ]; do
        ((SECONDS < HOOK_SECONDS)) || { echo "giving up after $HOOK_SECONDS seconds: $waits" && exit 1; }
        echo "$waits"
        sleep 1
    done
}

[ "$WHEN" != before ] || [ "$SHARDS" = 1 ] || in_shard 1 has_pod || check_growth
[ "$WHEN" != before ] || repeat remove_shards
[ "$WHEN" != before ] || [ "$SHARDS" = 1 ] || keep_shards
for ((number = 0; number < SHARDS; number++)); do
    # A new shard has no pods yet.
    if [ "$number" = 0 ] || in_shard "$number" has_pod; then
        in_shard "$number" remove_members
    fi
done
# Before slots move, because a move needs equal users on both sides.
[ -z "${MONITOR_TOKEN:-}" ] || repeat add_monitor
[ "$WHEN" = before ] || [ "$SHARDS" = 1 ] || repeat add_shards
