#!/usr/bin/env bash
# A Compose file changes only its image's name, from Redis to KvNode and back.
set -euo pipefail

# shellcheck source=tests/vm/checks.sh
source /share/tests/vm/checks.sh
trap remove_containers EXIT
cd "$(mktemp -d)"
cp /share/tests/vm/application.yaml compose.yaml

switch_to() {
    sed -i "s/image: .*/image: $1/" compose.yaml
    docker compose --progress quiet up --wait --force-recreate
}

send() { printf '%s\n' "$@" | redis-cli | paste -s -d ' '; }

contents() {
    send DBSIZE 'LRANGE queue 0 -1' 'ZRANGE delayed 0 -1 WITHSCORES' 'XRANGE jobs - +' 'XPENDING jobs workers' \
        'SELECT 20' DBSIZE 'HGETALL session:1' 'PEXPIRETIME session:1' 'SMEMBERS online'
    redis-cli -p 6380 GET page
}

# files_of_redis [folder]: the hashes of the files, or of those that a node has kept in this folder.
files_of_redis() {
    local volume=/var/lib/docker/volumes/application_data/_data
    find cache "$volume" -type f -path "*/${1-}*" \( -name dump.rdb -o -name 'appendonly.aof.*' \) -exec sha256sum {} + | cut -d ' ' -f 1 | sort
}

need_image redis
switch_to redis:8.8
expect "a queue" "3 1 1-0 2-0 OK jobs 1-0 task mail" "$(send 'RPUSH queue a b c' 'ZADD delayed 5 d' 'XADD jobs 1 task mail' 'XADD jobs 2 task bill' \
    'XGROUP CREATE jobs workers 0' 'XREADGROUP GROUP workers one COUNT 1 STREAMS jobs >')"
expect "sessions" "OK 3 1 3" "$(send 'SELECT 20' 'HSET session:1 name Ada city London age 36' 'EXPIRE session:1 86400' 'SADD online 10 9 100')"
expect "a cache" OK "$(redis-cli -p 6380 SET page html)"
old=$(contents)
docker compose --progress quiet stop
files=$(files_of_redis)

switch_to "$image-redis"
expect "KvNode answers" "*raft_members:1*" "$(redis-cli INFO raft)"
expect "all is there" "$old" "$(contents)"
expect "the queue works" "queue a 1 jobs 2-0 task bill" "$(send 'BLPOP queue 1' 'XACK jobs workers 1' 'XREADGROUP GROUP workers one STREAMS jobs >')"
expect "the sessions work" "OK 1 name city age cart OK OK 3" "$(send 'SELECT 20' 'HSET session:1 cart 2' 'HKEYS session:1' FLUSHDB 'SELECT 0' DBSIZE)"
new=$(contents)
switch_to "$image-redis"
expect "a new container loads nothing again" "$new" "$(contents)"
expect "the files of Redis are kept" "$files" "$(files_of_redis redis-before-)"

switch_to redis:8.8
expect "Redis has the later writes" "$new" "$(contents)"
expect "Redis can write its files" "3 OK" "$(send 'RPUSH queue e' SAVE)"
