#!/usr/bin/env bash
# The second half of the chart's hook, behind members.sh. It removes the shards that the release does not have, and gives slots to new ones.
#   SHARDS             the shards that stay. The pods of a shard K above 0 are NAME-sK-N.DOMAIN
#   REBALANCE, DRAIN   the values of these names
set -euo pipefail

slots=16384 first=$NAME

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

at_leader() { timeout 60 kvnode cli --wait 60 "${leaders[$1]}" "${@:2}" 2>&1; }

# Sets "leaders", "ranges", "counts" and "ids" by the number of each shard that works, "down" for each other one, and "targets" of moves.
# Shards of other releases are left out.
read_layout() {
    local reply name value shard='' part=''
    local -A field
    leaders=() ranges=() counts=() ids=() down=() targets=''
    reply=$(in_shard 0 ask_any CLUSTER OVERVIEW) || return 1
    while read -r name; do
        case $name in '') continue ;; members | moves) part=$name && continue ;; id) part='' ;; esac
        read -r value || true
        case $part.$name in
            .*) field[$name]=$value ;;
            moves.target) targets+=" $value" ;;
            members.address)
                [[ $value =~ ^$first(-s([0-9]+))?-[0-9]+\.$DOMAIN:4920$ ]] || continue
                shard=${BASH_REMATCH[2]:-0}
                if [ "${field[state]}" = ok ] && [ -n "${field[leader]}" ]; then
                    leaders[shard]=${field[leader]} ranges[shard]=${field[slots]} counts[shard]=${field[slot-count]} ids[shard]=${field[id]}
                else
                    down[shard]=${field[id]}
                fi
                ;;
        esac
    done <<<"$reply"
}

# move_slots donors floor receivers ceiling: each donor keeps so many slots, and each receiver gets so many. A donor gives its last ones.
move_slots() {
    local donor receiver left words last low high count own order
    for donor in $1; do
        read -ra own <<<"${ranges[donor]}"
        order=()
        for receiver in $3; do
            left=$((counts[donor] - $2 < $4 - counts[receiver] ? counts[donor] - $2 : $4 - counts[receiver])) words=()
            while ((left > 0)); do
                last=$((${#own[@]} - 1))
                low=${own[last]%-*} high=${own[last]#*-}
                count=$((high - low + 1 < left ? high - low + 1 : left))
                words+=($((high - count + 1)) "$high")
                if ((high - count < low)); then unset "own[last]"; else own[last]=$low-$((high - count)); fi
                left=$((left - count)) counts[donor]=$((counts[donor] - count)) counts[receiver]=$((counts[receiver] + count))
            done
            [ "${#words[@]}" = 0 ] || order+=(SLOTSRANGE "${words[@]}" NODE "$(at_leader "$receiver" CLUSTER MYID)")
        done
        [ "${#order[@]}" = 0 ] || { echo "shard $donor: CLUSTER MIGRATESLOTS ${order[*]}" && at_leader "$donor" CLUSTER MIGRATESLOTS "${order[@]}"; } || return 1
    done
}

# start_moves arguments of move_slots...: once in a run of the hook. Sets "waits".
start_moves() {
    waits="the moves have begun. If the slots do not arrive, CLUSTER GETSLOTMIGRATIONS says why"
    if [ "${#down[@]}" != 0 ]; then
        waits="shard ${!down[*]} is down or suspended, so no slots are moved"
    elif [ -n "$targets" ]; then
        waits="slots are moving. 'kvnode shards' shows how far. If this hook gives up, repeat the upgrade when they have arrived"
    elif [ -z "${has_moved:-}" ]; then
        move_slots "$@" && has_moved=1 || waits="a shard refuses the move"
    fi
}

# A shard goes only when the others have forgotten it, which they refuse while it has slots. Sets "waits".
remove_shards() {
    local shard keys full='' staying=''
    read_layout || true
    for shard in "${!down[@]}"; do
        ((shard < SHARDS)) || waits="shard $shard (${down[shard]}) is down, and may have slots. Bring it back, or give it up with CLUSTER FORGET"
    done
    for shard in "${!leaders[@]}"; do
        if ((shard < SHARDS)); then
            staying+=" $shard"
        elif ((counts[shard] > 0)); then
            full+=" $shard"
        elif [ -n "${leaders[0]:-}" ]; then
            waits="removing shard $shard: $(at_leader 0 CLUSTER FORGET "$(at_leader "$shard" CLUSTER MYID)" || true)"
        else
            waits="shard 0 is down, and cannot remove shard $shard"
        fi
    done
    if [ -n "$full" ] && [ "$DRAIN" != true ]; then
        echo "shards=$SHARDS would stop shard$full, which has slots. Move them away, or let this hook do that with drain=true"
        exit 1
    fi
    [ -z "$full" ] || start_moves "$full" 0 "$staying" $(((slots + SHARDS - 1) / SHARDS))

    # Shard 0 may not answer, or may have lost its volumes and know no other one.
    for ((shard = SHARDS; ${#waits} == 0; shard++)); do
        in_shard "$shard" has_pod || break
        keys=$(in_shard "$shard" ask_any INFO shards keyspace) && ! grep -q '^db0:\|^shard_id:' <<<"$keys" ||
            waits="shard $shard does not answer, has keys, or is still a shard"
    done
}

# New shards meet the others by themselves. One that was removed, and has kept its volumes, needs the command. Sets "waits".
add_shards() {
    local shard empty=''
    read_layout || { waits="no pod of shard 0 shows the shards" && return; }
    for ((shard = 0; shard < SHARDS; shard++)); do
        if [ -z "${leaders[shard]:-}${down[shard]:-}" ]; then
            waits="shard $shard has not met the others yet. If it does not, the log of its leader says why"
            if in_shard "$shard" ask_any CLUSTER INFO | grep -qx cluster_slots_assigned:0 && ((${#leaders[@]} > 1 || shard == 1)); then
                in_shard "$shard" ask_any CLUSTER MEET "$(in_shard 0 host 0)" 4920 || true
            fi
        elif [ "${counts[shard]:-}" = 0 ] && [[ $targets != *"${ids[shard]}"* ]]; then
            empty+=" $shard"
        fi
    done
    [ -n "$waits" ] || [ -z "$empty" ] || [ "$REBALANCE" != true ] || start_moves "${!leaders[*]}" $((slots / SHARDS)) "$empty" $((slots / SHARDS))
}

# repeat step: until it waits for nothing.
repeat() {
    while waits='' && "$1" && [ -n "$waits" ]; do
        ((SECONDS < HOOK_SECONDS)) || { echo "giving up after $HOOK_SECONDS seconds: $waits" && exit 1; }
        echo "$waits"
        sleep 1
    done
}

[ "$WHEN" != before ] || repeat remove_shards
for ((number = 0; number < SHARDS; number++)); do
    # A new shard has no pods yet.
    if [ "$number" = 0 ] || in_shard "$number" has_pod; then
        in_shard "$number" remove_members
    fi
done
[ "$WHEN" = before ] || [ "$SHARDS" = 1 ] || repeat add_shards
