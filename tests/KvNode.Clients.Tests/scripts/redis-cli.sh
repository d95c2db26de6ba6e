#!/usr/bin/env bash
# redis-cli's tools for many keys: they load, list and measure them, also while the leader dies.
set -euo pipefail

node=$1 first=$2 second=$3

fail() {
    printf '%s\n' "$*" >&2
    exit 1
}

# commands prefix count: SET commands for the keys prefix1, prefix2 and so on, as a client sends them.
commands() {
    awk -v prefix="$1" -v count="$2" 'BEGIN {
        for (i = 1; i <= count; i++) {
            printf "*3\r\n$3\r\nSET\r\n$%d\r\n%s\r\n$%d\r\n%d\r\n", length(prefix i), prefix i, length(i), i
        }
    }'
}

# expect text command...: the command prints this text among others.
expect() {
    local text=$1 printed
    shift
    printed=$("$@") || true
    [[ $printed == *"$text"* ]] || fail "$* does not print '$text', but: $printed"
}

commands cli: 3000 | expect 'errors: 0, replies: 3000' redis-cli -p "$node" --pipe
keys=$(redis-cli -p "$node" --scan --pattern 'cli:*' | sort -u | wc -l)
[ "$keys" = 3000 ] || fail "--scan lists $keys of 3000 keys"
redis-cli -p "$node" SETRANGE cli:big 2999999 x >/dev/null
seq 1 100 | xargs redis-cli -p "$node" HSET cli:hash >/dev/null
expect "Biggest string found '\"cli:big\"' has 3000000 bytes" redis-cli -p "$node" --bigkeys
expect "Biggest   hash found '\"cli:hash\"' has 50 fields" redis-cli -p "$node" --bigkeys
expect "Biggest string found '\"cli:big\"' has 3" redis-cli -p "$node" --memkeys

latency=$(redis-cli -p "$node" --raw --latency)
[[ $latency =~ ^[0-9]+\ [0-9]+\ [0-9.]+\ [1-9][0-9]*$ ]] || fail "--latency prints '$latency', and not least, most, average and count"
# It goes on for ever, also without a reader, and holds back what it prints to a pipe.
first_line() {
    exec 3< <(exec stdbuf -oL redis-cli -p "$node" --stat -i 0.1)
    grep -m 1 requests <&3 || true
    kill $!
}
expect 'requests' first_line

# A load without an error is there as a whole, also after the leader's death.
loaded=0
left=5
for ((i = 1; left > 0; i++)); do
    summary=$(commands "load:$i:" 200 | redis-cli -p "$first" --pipe --pipe-timeout 0) || true
    [[ $summary == *'replies: 200'* ]] || fail "load $i ends with: $summary"
    if [[ $summary == *'errors: 0,'* ]]; then
        complete[i]=1
        loaded=$((loaded + 1))
    fi
    [ "$(redis-cli -p "$second" GET 'new leader')" != 1 ] || left=$((left - 1))
    [ "$i" != 2 ] || echo ready
done
[ "$loaded" -ge 5 ] || fail "only $loaded loads succeeded"
counts=$(redis-cli -p "$second" --scan --pattern 'load:*' | sort -u | cut -d : -f 2 | sort | uniq -c)
for i in "${!complete[@]}"; do
    grep -q "^ *200 $i\$" <<<"$counts" || fail "load $i is not complete:"$'\n'"$counts"
done
