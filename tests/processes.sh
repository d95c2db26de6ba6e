#!/usr/bin/env bash
# Makes sure that a run of tests leaves nothing behind, however it ends: no process, temporary file, mount or network namespace.
set -euo pipefail

# mark_run script arguments...: starts the script again with a mark in its environment. Only then does /proc show the mark for its subshells too.
mark_run() {
    [[ ${TEST_RUN:-} == "$$".* ]] || TEST_RUN=$$.$SRANDOM exec "$@"
}

# From here on, each child has the run's own temporary directory. All builds share one compiler process, which saves half of their time.
begin_run() {
    TMPDIR=$(mktemp -d)
    # Some tests run programs as another user.
    chmod 1777 "$TMPDIR"
    export TMPDIR KVNODE_COMPILER=kvnode-$$
    share_compiler "$KVNODE_COMPILER"
    trap end_run EXIT
    trap 'exit 129' HUP
    trap 'exit 130' INT
    trap 'exit 143' TERM
}

# Prints the pids of the run. The mark finds those whose parent has died, and the tree finds those that have cleared their environment.
processes_of_run() {
    local mark=TEST_RUN=$TEST_RUN self=$BASHPID marked
    marked=$(grep -lsxzF "$mark" /proc/[0-9]*/environ | cut -d / -f 3 | xargs) || true
    { cat /proc/[0-9]*/stat 2>/dev/null || true; } | awk -v roots="$$ $marked" -v script=$$ -v self="$self" '
        BEGIN { for (i = split(roots, list); i > 0; i--) is_root[list[i]] = 1 }
        { pid = $1; sub(/.*\) /, ""); if ($1 != "Z") parent[pid] = $2 }
        END {
            for (pid in parent) {
                is_ours = 0
                for (at = pid; at in parent && at != self; at = parent[at]) if (at in is_root) is_ours = 1
                if (is_ours && at != self && pid != script) print pid
            }
        }'
}

# remove_networks pids...: NetworkNamespaces.cs names its bridges and namespaces after the pid of the test process.
remove_networks() {
    local pid prefix path
    for pid in "$@"; do
        printf -v prefix 'kv%x' "$pid"
        for path in /run/netns/"$prefix"??n*; do
            [ ! -e "$path" ] || ip netns delete "${path##*/}"
        done
        for path in /sys/class/net/"$prefix"??; do
            [ ! -e "$path" ] || ip link delete "${path##*/}"
        done
    done
}

end_processes() {
    local pids round
    disown -a
    # A process may start another one just before it is killed.
    for ((round = 0; round < 100; round++)); do
        mapfile -t pids < <(processes_of_run)
        [ "${#pids[@]}" != 0 ] || break
        # All stop first, so that none reports the death of another.
        kill -STOP "${pids[@]}" 2>/dev/null || true
        kill -KILL "${pids[@]}" 2>/dev/null || true
        sleep 0.1
        remove_networks "${pids[@]}" || true
    done
}

end_run() {
    local code=$?
    trap '' HUP INT TERM
    set +e
    end_processes
    # The compiler's socket does not follow TMPDIR.
    rm -f "/tmp/$KVNODE_COMPILER"
    awk -v directory="$TMPDIR/" 'index($2, directory) == 1 { print $2 }' /proc/mounts | sort -r | xargs -r umount --lazy
    # A failed test may name a directory that it has kept.
    if [ "$code" != 1 ] || ! compgen -G "$TMPDIR/kvnode-*" >/dev/null; then
        rm -rf --one-file-system "$TMPDIR"
    fi
    exit "$code"
}
