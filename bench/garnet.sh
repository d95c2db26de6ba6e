#!/usr/bin/env bash
# Garnet for values.sh: whether it syncs, its warm-up, and the rows that it cannot run. Sourced after workloads.sh.
# It shares its variables with values.sh.
# shellcheck disable=SC2034,SC2154
set -euo pipefail

traced_sets=20
garnet_warm_us=2000000
garnet_load_seconds=1.5
slow_pipeline_ms=200

# With -D the server keeps its process id. With -z a call is printed when it has returned.
traced() { # command...
    exec strace -D -f -y -z -o "$work/trace" -e trace=openat,recvfrom,recvmsg,sendto,sendmsg,write,pwrite64,pwritev,fsync,fdatasync "$@"
}

# Prints how many SETs had a sync of a file in this directory between request and reply. A write to a file with O_SYNC or O_DSYNC is one.
count_synced() { # directory
    awk -v inside="<$1/" '
        function file(text) { return substr(text, 1, index(text, ">")) }
        $2 ~ /^openat/ { is_synchronous[file($NF)] = /O_D?SYNC/ }
        $2 ~ /^recv/ && /SET/ { is_synced = 0 }
        $2 ~ /^(fsync|fdatasync)/ && index($2, inside) { is_synced = 1 }
        $2 ~ /^p?write/ && index($2, inside) && is_synchronous[file(substr($2, index($2, "(") + 1))] { is_synced = 1 }
        $2 ~ /^send/ && /"\+OK/ { synced += is_synced; is_synced = 0 }
        END { print synced + 0 }' "$work/trace"
}

has_traced_replies() { [ "$(grep -c ' send.*"+OK' "$work/trace")" = $traced_sets ]; }

# Sets garnet_title and garnet_verdict. The traced server has the flags of the measured one, which is not slowed by strace.
trace_garnet() {
    local synced
    require strace strace
    launcher["garnet"]=traced
    start_server garnet
    ask garnet -r $traced_sets SET key value >/dev/null
    until_true "the trace of Garnet's replies" has_traced_replies
    stop garnet KILL
    synced=$(count_synced "$(readlink -f "$(directory garnet)")")
    rm -rf "$(directory garnet)"
    unset 'launcher[garnet]'
    garnet_title="Garnet, synced"
    [ "$synced" = $traced_sets ] || garnet_title="Garnet, not synced"
    garnet_verdict="Garnet ran with \`$GARNET_FLAGS\`. Under \`strace\`, it synced $synced of $traced_sets SETs before their reply."
    say "$garnet_verdict"
}

# Sets garnet_requests, the size of its loads in this row. Without a load, it notes the text of the cell instead.
# Garnet compiles its code while it runs, so each row begins with loads that do not count.
prepare_garnet() { # label requests pipeline keys command...
    local command=${1%% *} end line rate requests=$((50 * $3))
    garnet_requests=''
    if [ -z "$(ask garnet command info "$command")" ]; then
        echo "$1,no \`$command\`" >>"$notes"
    elif [ "$3" != 1 ] && rate=$(rate_if_slow "${@:3}"); then
        echo "$1,$rate/s with one connection" >>"$notes"
    else
        end=$((${EPOCHREALTIME/./} + garnet_warm_us))
        for (( ; ${EPOCHREALTIME/./} < end; requests *= 2)); do
            line=$(row_load garnet 50 $requests "${@:3}") || give_up "the warm-up of Garnet for $1 failed"
        done
        garnet_requests=$(awk -F, -v most="$2" -v round=$((50 * $3)) -v seconds=$garnet_load_seconds \
            '{ n = (int($1 * seconds / round) + 1) * round; print n < most ? n : most }' <<<"$line")
    fi
}

# Succeeds if each of three single pipelines is slow. A load of 50 connections would then take minutes.
rate_if_slow() { # pipeline keys command...
    local rate p99
    for _ in 1 2 3; do
        IFS=, read -r rate p99 _ < <(row_load garnet 1 "$1" "$@") || return
        [ "${p99%.*}" -ge $slow_pipeline_ms ] || return
    done
    printf '%.0f' "$rate"
}
