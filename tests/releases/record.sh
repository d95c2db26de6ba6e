#!/usr/bin/env bash
# Lets an earlier release write the directories of tests/releases/VERSION.tar.gz: tests/releases/record.sh VERSION [PROGRAM]
# Without PROGRAM it builds the release from the git history. README.md beside this file lists the directories.
set -euo pipefail
here=$(dirname "$(readlink -f "$0")")
source "$here/../../build.sh"
export_dotnet_root

version=${1:?usage: tests/releases/record.sh VERSION [PROGRAM]}
earlier=$(readlink -f "${2:-$("$here/build.sh" "$version")}")
work=$(mktemp -d)
declare -A pids directories
trap 'kill -9 "${pids[@]}" 2>/dev/null || true; rm -rf "$work"' EXIT
mkdir "$work/out"
cd "$work/out"

# The files of a cluster name the addresses of its members, so these are fixed: 127.27.0.NODE.
port=14927
cli() { redis-cli -h "127.27.0.$1" -p $port "${@:2}"; }
balancer_port=14928
front() { redis-cli -h "127.27.0.$1" -p $balancer_port "${@:2}"; }

await() {
    for _ in $(seq 600); do
        "$@" >/dev/null 2>&1 && return
        sleep 0.1
    done
    echo "gave up waiting for: $*" >&2
    cat "$work"/*.log >&2
    exit 1
}

start() { # node directory flags...
    local flags=("${@:3}")
    ! is_since 1.3.0 || [[ $2 == shard* ]] || flags+=(--databases 400)
    "$earlier" --addr "127.27.0.$1:$port" --data "$2" --wal-segment-size 1mb "${flags[@]}" 2>>"$work/$1.log" &
    directories[$1]=$2
    pids[$1]=$!
    await has_loaded "$1"
}

has_loaded() {
    local reply
    reply=$(cli "$1" PING) && [[ $reply != LOADING* ]]
}

stop() { # node signal
    kill "-$2" "${pids[$1]}"
    wait "${pids[$1]}" 2>/dev/null || true
    unset "pids[$1]"
}

repeat() { head -c "$2" /dev/zero | tr '\0' "$1"; }
has_no_error() { ! grep -F '(error)' >&2; }
write() { "$@" | cli 1 --no-raw | has_no_error || exit 1; }
write_at_front() { "${@:2}" | front "$1" --no-raw | has_no_error || exit 1; } # node command...
has_voters() { [ "$(cat "$work"/[23].log | grep -c 'is a voter')" -ge "$1" ]; }
expect() { cli 1 --csv <reads >"$1"; }
shows() { cli "${@:2}" | grep -q "$1"; } # pattern node command...
is_since() { [ "$(printf '%s\n' "$1" "$version" | sort -V | head -n 1)" = "$1" ]; }

# The lengths are those around the limits of LMDB's keys, and the longest that a key may have.
first_writes() {
    echo 'SET flushed 1'
    echo 'FLUSHALL'
    echo 'SET "" "the empty key"'
    echo 'SET "binary\x00\xff\r\n" "\x00\x01\xfe"'
    echo 'SET empty ""'
    echo "SET large $(repeat v 20000)"
    for length in 510 511 512 1013 1014 1015 1517 65536; do
        echo "SET $(repeat k "$length") $length"
    done
    for i in $(seq 200); do
        echo "SET user:$i value-$i"
    done
}

second_writes() {
    echo 'MSET a 1 b 2 c needle-3 user:1 changed'
    echo 'SET a 10 NX NX'
    echo 'SET b 20 XX GET KEEPTTL KEEPTTL'
    echo 'SET absent 1 XX'
    echo 'DELIF needle b c'
    echo "DEL user:2 $(repeat k 1014)"
    echo 'PDEL user:1[5-9]?'
    echo "SET $(repeat k 511)z beside"
}

# They fill more than two segments, so that the log can give up its beginning.
filler() {
    for _ in $(seq 25); do
        echo "SET filler $(repeat f 100000)"
    done
    echo 'DEL filler'
    echo 'RAFTSHRINKLOG'
}

typed_writes() {
    echo 'HSET hash f 1 g 2'
    echo 'RPUSH list a b c'
    echo 'SADD set x y'
    echo 'ZADD zset 1.5 m 2 n'
    echo 'XADD stream 1-1 f v'
    echo 'XGROUP CREATE stream group 0'
    echo 'XREADGROUP GROUP group reader STREAMS stream >'
    echo 'SET expiring 1 PXAT 32503680000000'
    echo "EVAL \"return redis.call('INCRBY', 'counter', 7)\" 0"
    printf '%s\n' 'SELECT 3' 'SET other database'
}

typed_reads() {
    printf '%s\n' 'HGETALL hash' 'LRANGE list 0 -1' 'SMEMBERS set' 'ZRANGE zset 0 -1 WITHSCORES' 'XRANGE stream - +' 'XPENDING stream group' \
        'PEXPIRETIME expiring' 'SELECT 3' 'GET other'
}

# The forms of cluster level 2: chunks, long names, collections beyond the inline size, TTLs of fields, and the newer state of streams.
second_level_writes() {
    echo 'SETRANGE chunks 300000 tail'
    echo 'SETBIT chunks 7 1'
    echo "HSET long-name $(repeat n 70000) v"
    echo "RPUSH long-list $(seq -s ' ' 400)"
    echo "SADD long-set $(seq -s ' ' -f 'm%g' 200)"
    echo "ZADD long-zset $(seq -s ' ' 400)"
    echo 'HSET timed kept 1 late 2 gone 3'
    echo 'HPEXPIREAT timed 32503680000000 FIELDS 1 late'
    echo 'HPEXPIRE timed 0 FIELDS 1 gone'
    echo 'MSETEX 2 m1 1 m2 2 PXAT 32503680000000'
    echo 'XADD released 1-1 f v'
    echo 'XADD released 2-1 f w'
    echo 'XCFGSET released IDMP-DURATION 86400 IDMP-MAXSIZE 7'
    echo 'XIDMPRECORD released producer message 2-1'
    echo 'XGROUP CREATE released group 0'
    echo 'XREADGROUP GROUP group reader STREAMS released >'
    echo 'XNACK released group FAIL IDS 1 1-1'
    echo "FUNCTION LOAD \"#!lua name=library\\nserver.register_function('answer', function() return 42 end)\""
}

second_level_reads() {
    printf '%s\n' 'BITCOUNT chunks' 'HGETALL long-name' 'LRANGE long-list 0 -1' 'SORT_RO long-set ALPHA' 'ZRANGE long-zset 0 -1 WITHSCORES' \
        'HPEXPIRETIME timed FIELDS 3 kept late gone' 'PEXPIRETIME m2' 'XRANGE released - +' 'XPENDING released group' 'FCALL answer 0' \
        "EVAL_RO \"return {unpack(redis.call('XINFO', 'STREAM', KEYS[1]), 15, 18)}\" 1 released"
}

# The forms of cluster level 3: JSON in one record and in chunks, both kinds of index, and a feed with a group.
third_level_writes() {
    local vector='VECTOR HNSW 6 TYPE INT8 DIM 2 DISTANCE_METRIC L2'
    echo 'FEED CREATE changes item: VALUES'
    echo 'XGROUP CREATE changes group 0'
    echo 'HSET item:1 name "Running shoes" color red,Blue price 80 place 13.4,52.5 v ab'
    echo "FT.CREATE hashes PREFIX 1 item: SCHEMA name TEXT color TAG SORTABLE price NUMERIC INDEXMISSING place GEO v $vector"
    echo "FT.CREATE documents ON JSON PREFIX 1 item: SCHEMA \$.name AS name TEXT \$.tags[*] AS tags TAG \$.v AS v $vector"
    echo 'FT.ALIASADD shop hashes'
    echo 'HSET item:2 name shoe color green v xy'
    echo 'PEXPIREAT item:2 32503680000000'
    echo 'HSET item:3 price none'
    echo "JSON.SET item:4 \$ '{\"name\":\"Ärmel\",\"tags\":[\"a\",true],\"v\":[1,-2],\"n\":0.1}'"
    echo 'JSON.NUMINCRBY item:4 $.n 0.2'
    echo "JSON.SET long-json \$ '[\"$(repeat j 300000)\",1]'"
    echo 'XREADGROUP GROUP group reader COUNT 2 STREAMS changes >'
}

# The ids of a feed are revisions, which differ between the directories.
third_level_reads() {
    echo "EVAL_RO \"local all = redis.call('XRANGE', KEYS[1], '-', '+', 'COUNT', 7) for i = 1, 7 do all[i] = all[i][2] end return all\" 1 changes"
    echo "EVAL_RO \"return redis.call('XPENDING', KEYS[1], 'group')[4]\" 1 changes"
    printf '%s\n' 'JSON.GET item:4' 'JSON.STRLEN long-json $[*]' 'FT._LIST' \
        'FT.SEARCH shop shoe WITHSCORES' 'FT.SEARCH hashes "@color:{blue} @price:[1 99] @place:[13.4 52.5 1 km]" NOCONTENT' \
        'FT.SEARCH hashes ismissing(@price) NOCONTENT DIALECT 2' 'FT.SEARCH hashes * SORTBY color NOCONTENT' \
        'FT.SEARCH documents "(ärmel @tags:{true})=>[KNN 1 @v $q]" PARAMS 2 q ab DIALECT 2'
}

# The forms of cluster level 4: compressed values, further databases, each kind of order, the options of indexes, and records of the system database.
fourth_level_writes() {
    echo 'CONFIG SET collection-order redis search-default-language french'
    echo "SET compressed $(repeat a 70000)middle$(repeat b 70000)"
    echo "JSON.SET compressed-json \$ '[\"$(repeat j 5000)\",9223372036854775809]'"
    echo 'JSON.NUMINCRBY compressed-json $[1] 2'
    echo 'HSET ordered name 1 city 2 age 3'
    echo 'HPEXPIREAT ordered 32503680000000 FIELDS 1 city'
    echo "HSET ordered-wide $(seq -s ' ' -f '%g v' 257 -1 1)"
    echo 'SADD ordered-set z a m'
    echo 'SADD ordered-numbers 10 9 -1 100'
    echo 'FT.CREATE french PREFIX 1 text: SCHEMA body TEXT'
    echo 'CONFIG SET search-default-language english'
    echo "FT.CREATE german PREFIX 1 text: LANGUAGE german FILTER '@age >= 18' SCHEMA title TEXT WEIGHT 3 body TEXT age NUMERIC"
    echo 'HSET text:1 title Häuser body "journaux 北京法律" age 18'
    echo 'HSET text:2 title Haus age 17'
    echo 'HSET text:3 body "Häuser an der Straße" age 40'
    echo 'FT.CREATE vectors PREFIX 1 v: SCHEMA v VECTOR HNSW 6 TYPE INT8 DIM 64 DISTANCE_METRIC L2 w VECTOR SVS-VAMANA 6 TYPE FLOAT16 DIM 2 DISTANCE_METRIC L2'
    echo "EVAL \"for i = 1, 128 do redis.call('HSET', 'v:' .. i, 'v', string.char(i - 1):rep(64), 'w', string.char(i) .. 'AAA') end\" 0"
    printf '%s\n' 'FEED CREATE ended none:' 'FEED DROP ended' 'DEL ended' 'ACL SETUSER reader on nopass ~* +get'
    printf '%s\n' 'WATCH watched' MULTI 'SET watched 1' EXEC
    echo "EVAL \"redis.call('SET', 'listeners', redis.call('PUBLISH', 'news', 'm'))\" 0"
    echo "FUNCTION LOAD \"#!lua name=marks\\nredis.register_function('marks', function() return type(cjson.decode_array_with_array_mt) end)\""
    printf '%s\n' 'SELECT 16' 'MSET a 1 b 2 c 3' 'SELECT 399' 'HSET far z 1 a 2' 'PEXPIREAT far 32503680000000' 'SWAPDB 399 300'
}

fourth_level_reads() {
    printf '%s\n' 'GETRANGE compressed 69999 70006' 'JSON.GET compressed-json' 'HKEYS ordered' 'HKEYS ordered-wide' 'SMEMBERS ordered-set' \
        'SMEMBERS ordered-numbers' 'FT.SEARCH french journal NOCONTENT' 'FT.SEARCH german haus WITHSCORES NOCONTENT' 'FT.SEARCH german 法律 NOCONTENT' \
        "FT.SEARCH vectors '*=>[KNN 5 @v \$q AS d]' PARAMS 2 q $(repeat A 63)B SORTBY d RETURN 1 d DIALECT 2" \
        "FT.SEARCH vectors '*=>[KNN 1 @w \$q]' PARAMS 2 q AAAA NOCONTENT DIALECT 2" 'FCALL marks 0' 'MGET listeners paced' \
        'SELECT 16' 'KEYS * WITHVALUES' 'SELECT 300' 'HGETALL far' 'PEXPIRETIME far' 'SELECT 399' DBSIZE 'SELECT 0'
}

# The forms of cluster level 5: filters, series with a rule's open bucket, and positions and blocks of a text index.
fifth_level_writes() {
    echo "BF.INSERT scaled CAPACITY 20 ERROR 0.01 ITEMS $(seq -s ' ' 100)"
    echo "BF.INSERT wide CAPACITY 20000 NONSCALING ITEMS $(seq -s ' ' 100)"
    printf '%s\n' 'TS.CREATE means LABELS room a' 'TS.CREATE gauge DUPLICATE_POLICY LAST RETENTION 2500 LABELS room a kind heat'
    echo 'TS.CREATERULE gauge means AGGREGATION avg 700'
    echo "EVAL \"for i = 1, 3000 do redis.call('TS.ADD', 'gauge', i, i % 5 == 0 and i / 7 or 20 + i % 8 / 4) end\" 0"
    printf '%s\n' 'TS.MADD gauge 1000 -1 gauge 3001 nan' 'TS.ADD plain 1 1e300 ENCODING UNCOMPRESSED LABELS room b'
    echo 'FT.CREATE texts PREFIX 1 t: SCHEMA t TEXT'
    echo "EVAL \"for i = 1, 1100 do redis.call('HSET', 't:' .. i, 't', 'common word w' .. i % 50 .. ' n' .. i) end\" 0"
}

fifth_level_reads() {
    printf '%s\n' "BF.MEXISTS scaled $(seq -s ' ' 90 400)" 'BF.INFO scaled' 'BF.MEXISTS wide 1 100 101' 'BF.CARD wide' 'TS.RANGE gauge - +' \
        'TS.RANGE means - + LATEST' 'TS.MGET WITHLABELS FILTER room=(a,b)' \
        'FT.SEARCH texts "\"word w7\"" LIMIT 0 0' 'FT.SEARCH texts "\"word common\"" NOCONTENT' 'FT.SEARCH texts "common word" LIMIT 0 0'
}

# The forms of cluster level 6: its settings, and keys that have taken their options from them.
sixth_level_settings=(
    ts-retention-policy 5000 ts-duplicate-policy max ts-compaction-policy 'avg:100m:0m;max:1s:1h:5m' ts-encoding uncompressed ts-chunk-size-bytes 128
    ts-ignore-max-time-diff 2 ts-ignore-max-val-diff 0.5 bf-error-rate 0.001 bf-initial-size 7 bf-expansion-factor 3 loose-keys 'cache:*' spread-keys 'cache:*'
)

sixth_level_writes() {
    echo "CONFIG SET ${sixth_level_settings[*]}"
    printf '%s\n' 'TS.ADD preset 1 1' 'TS.MADD preset 150 2 preset 150 1 preset 1200 4 preset 5100 8' "BF.MADD preset-filter $(seq -s ' ' 30)"
}

sixth_level_reads() {
    printf '%s\n' 'TS.RANGE preset - +' 'TS.RANGE preset_AVG_100 - + LATEST' 'TS.RANGE preset_MAX_1000_5 - + LATEST' 'BF.INFO preset-filter'
}

# The forms of cluster level 7: lists in blocks, larger collections in one record, namespaces, and the databases and limits of a user.
seventh_level_writes() {
    echo "RPUSH blocks $(seq -s ' ' 3000)"
    printf '%s\n' "LINSERT blocks BEFORE 1500 $(repeat l 3000)" 'LREM blocks 0 700' 'LSET blocks 2000 changed' 'LPOP blocks 70' 'LPUSH blocks first'
    echo "HSETEX one-record PXAT 32503680000000 FIELDS 60 $(seq -s ' ' -f 'field-%g value' 60)"
    echo "SADD one-record-set $(seq -s ' ' -f 'member-%g' 120)"
    echo 'CONFIG SET namespace-users "user:* maxmemory=100mb policy=allkeys-lru" namespace-other-database "db=16 maxmemory=1mb"'
    echo 'ACL SETUSER tenant on nopass db=0,16 ~user:* +@all -@admin work-budget=50 maxclients=20'
}

seventh_level_reads() {
    printf '%s\n' 'LRANGE blocks 0 -1' 'LINDEX blocks 1400' 'HGETALL one-record' 'HPEXPIRETIME one-record FIELDS 1 field-60' 'SORT_RO one-record-set ALPHA'
}

# An export as commands does not have this state.
state_reads() {
    ! is_since 1.6.0 || printf '%s\n' 'CONFIG GET namespace-users' 'CONFIG GET namespace-other-database' 'ACL GETUSER tenant'
    ! is_since 1.5.0 || printf 'CONFIG GET %s\n%.0s' "${sixth_level_settings[@]}"
    ! is_since 1.4.0 || echo 'CONFIG GET redis-version'
    printf '%s\n' 'CONFIG GET databases' 'CONFIG GET collection-order' 'ACL GETUSER reader' \
        "EVAL_RO \"return redis.pcall('XREAD', 'STREAMS', KEYS[1], '1').err:sub(1, 7)\" 1 ended"
}

# An entry postpones some of them, so the log has those twice.
slow_writes() {
    for _ in 1 2 3 4; do
        echo "EVAL \"for i = 1, 600000 do end redis.call('INCR', 'paced')\" 0"
    done
}

# The subscriber stays until the node stops. After the step that makes the codes, one vector changes and one is added.
write_fourth_level() {
    cli 1 SUBSCRIBE news >/dev/null 2>&1 &
    await shows '^1$' 1 EVAL "return redis.call('PUBLISH', 'news', 'm')" 0
    write fourth_level_writes
    await grep -rqa dvectors "${directories[1]}"{,-log}/wal
    write printf '%s\n' "HSET v:1 v $(repeat A 62)CB" "HSET v:129 v $(repeat A 63)B"
    slow_writes | cli 1 --pipe >/dev/null
    await shows '^postponed_writes:[1-9]' 1 INFO everything
}

# After the step that makes the blocks, one text changes and one goes.
write_fifth_level() {
    write fifth_level_writes
    await grep -rqa dtexts "${directories[1]}"{,-log}/wal
    write printf '%s\n' 'HSET t:7 t "word common"' 'DEL t:57' 'CONFIG SET redis-version 8.8 hz 10'
}

later_writes() {
    second_writes
    ! is_since 1.2.0 || third_level_writes
    ! is_since 1.1.0 || second_level_writes
    ! is_since 1.0.0 || typed_writes
}

write_later() {
    ! is_since 1.3.0 || write_fourth_level
    ! is_since 1.4.0 || write_fifth_level
    ! is_since 1.5.0 || write sixth_level_writes
    ! is_since 1.6.0 || write seventh_level_writes
    write later_writes
}

record_single_nodes() {
    start 1 stopped
    write first_writes && write_later && write echo RAFTSNAPSHOT && expect expected
    ! is_since 1.3.0 || state_reads | tee state-reads | cli 1 --csv >state-expected
    stop 1 TERM

    start 1 killed
    write first_writes
    stop 1 TERM
    start 1 killed
    write_later
    stop 1 KILL

    start 1 unflushed
    write first_writes && write_later
    stop 1 KILL

    start 1 apart --log-dir apart-log
    write first_writes && write filler && write_later && write echo RAFTSNAPSHOT
    stop 1 KILL

    start 1 waiting --join wait
    stop 1 TERM
}

leads() { cli "$1" RAFT TRANSFER "127.27.0.$1:$port" && shows '^Leader' "$1" RAFTSTATE; }

# A term has a name only if it begins in a cluster of several members.
name_terms() {
    await leads 2
    await leads 1
}

# Node 1 leads. Node 2 has all that was committed, and has flushed nothing. Node 3 began with a snapshot, and is behind.
record_cluster() {
    local slow=(--election-timeout 10000)
    start 1 node1 "${slow[@]}"
    start 2 node2 "${slow[@]}" --join "127.27.0.1:$port"
    await has_voters 1
    ! is_since 1.5.0 || name_terms
    write first_writes && write filler
    start 3 node3 "${slow[@]}" --join "127.27.0.1:$port"
    await has_voters 2
    ! is_since 1.5.0 || name_terms
    if is_since 1.4.0; then
        write echo 'RAFT SCRUB 100'
        await shows '^scrub_last_pass_members:3' 1 INFO persistence
    fi
    write echo 'SET user:3 value-3'
    stop 3 TERM
    write_later
    stop 2 KILL
    timeout 2 redis-cli -h 127.27.0.1 -p $port SET uncommitted 1 || true
    stop 1 KILL
    grep -rqa uncommitted node1/wal
}

# The full backup has the first writes, and the segments have the later ones. The last entry deletes them all.
record_archive() { # node archive flags...
    start 1 "$1"
    write first_writes
    stop 1 TERM
    start 1 "$1" --backup-keep-days 0 --backup-to "${@:2}"
    await shows '^archive_last_backup_time:[1-9]' 1 INFO persistence
    write_later
    await sh -c '"$0" log "$@" --key other | grep -q SET' "$earlier" "${@:2}"
    write echo FLUSHALL
    stop 1 TERM
}

# The node has loaded an RDB file, and has changed its key since.
record_swap() {
    start 1 "$work/dumping"
    write echo 'SET counter 41'
    mkdir swapped
    cli 1 --rdb swapped/dump.rdb >/dev/null 2>&1
    stop 1 TERM
    start 1 swapped
    await shows '^41$' 1 GET counter
    write echo 'INCR counter'
    stop 1 KILL
}

# The node's clock has stepped ahead, so its stored deadline differs from the one that clients see.
record_step() {
    gcc -shared -fPIC -o "$work/kvfault.so" "$here/../faults/kvfault.c" -ldl
    echo clock=+0 >"$work/faults"
    LD_PRELOAD=$work/kvfault.so KVFAULT=$work/faults KVFAULT_DIR=$PWD start 1 stepped
    write echo 'SET timed 1 PXAT 32503680000000'
    echo clock=+20 >"$work/faults"
    await shows '^raft_clock_offset_ms:-[0-9]\{5\}' 1 INFO raft
    cli 1 PEXPIRETIME timed >stepped-expected
    stop 1 TERM
}

shard_writes() {
    for i in $(seq 300); do
        printf '%s\n' "SET user:$i $(repeat v 1000)$i" "HSETEX hash:$i PXAT 32503680000000 FIELDS 1 f $i"
        ! is_since 1.3.0 || echo "HSET hash:$i z 1 a 2"
        ! is_since 1.4.0 || printf '%s\n' "BF.ADD filter:$i $i" "TS.ADD series:$i $i 0.5 LABELS number $i"
    done
}

shard_reads() {
    for i in $(seq 300); do
        printf '%s\n' "GETREV user:$i" "HPEXPIRETIME hash:$i FIELDS 1 f"
        ! is_since 1.3.0 || echo "HKEYS hash:$i"
        ! is_since 1.4.0 || printf '%s\n' "BF.EXISTS filter:$i $i" "TS.GET series:$i"
    done
}

# Shard 1 has moved slots to shard 2. Both are killed within a second move, which the rate holds up.
record_shards() {
    start 1 shard1 --cluster-mode
    start 2 shard2 --cluster-mode
    ! is_since 1.3.0 || write echo 'CONFIG SET collection-order redis'
    write shard_writes
    shard_reads >shard-reads
    cli 1 --csv <shard-reads >shard-expected
    await shows OK 2 CLUSTER MEET 127.27.0.1 $port
    local target
    target=$(cli 2 CLUSTER MYID)
    await shows OK 1 CLUSTER MIGRATESLOTS SLOTSRANGE 0 4095 NODE "$target"
    await shows success 1 CLUSTER GETSLOTMIGRATIONS
    write echo 'CONFIG SET slot-move-rate 1'
    write echo "CLUSTER MIGRATESLOTS SLOTSRANGE 4096 12287 NODE $target"
    await grep -q '4096-12287 .* keys sent' "$work/1.log"
    stop 1 KILL
    stop 2 KILL
}

anchored_writes() {
    echo "CONFIG SET spread-keys session:* loose-keys session:*"
    seq -f 'SET session:%g first' 100
    printf '%s\n' 'RPUSH jobs a b c d' 'FT.CREATE products PREFIX 1 product: SCHEMA name TEXT' 'HSET product:1 name bicycle' 'TS.ADD heat 1 20 LABELS room a'
    printf '%s\n' 'SELECT 1' 'SET session:1 anchored'
}

# Each kind of write that the log names by its link, and scripts in the form of a balancer port.
front_writes() { # round
    printf '%s\n' 'INCR counter' 'BLMOVE jobs active LEFT RIGHT 1' MULTI 'INCR counter' "HSET product:$1 name bell" EXEC
    printf '%s\n' "EVAL \"return redis.call('INCR', 'undeclared')\" 0" "EVAL \"return redis.call('APPEND', KEYS[1], 'x')\" 1 session:$1"
    echo "MSET $(seq -s ' ' -f "session:%g round-$1" 50 60)"
    seq -f 'INCR cache:%g' 20
}

anchor_reads() {
    seq -f 'GETREV session:%g' 100
    printf '%s\n' "MGET $(seq -s ' ' -f 'cache:%g' 20) counter undeclared" 'LRANGE jobs 0 -1' 'LRANGE active 0 -1' 'FT.SEARCH products bell NOCONTENT' \
        'TS.QUERYINDEX room=a' DBSIZE 'CONFIG GET spread-keys' 'CONFIG GET loose-keys' 'SELECT 1' 'GET session:1'
}

start_with_front() { start "$1" "shard$1" --cluster-mode --balancer-addr "127.27.0.$1:$balancer_port"; }

# Shard 3 dies while a client of shard 4 waits there. Shard 4 then logs a fence for the broken link, before it asks for the outcome.
fence_link() {
    front 4 BLPOP absent 5 >/dev/null 2>&1 &
    local waiting=$!
    await shows '^blocked_clients:1' 3 INFO clients
    stop 3 KILL
    start_with_front 3
    wait $waiting || true
}

# Shard 3 is the anchor shard. It has one fence and one round of writes from shard 4 in its store, and one of each in its log.
record_anchor() {
    start_with_front 3
    start_with_front 4
    write_at_front 3 anchored_writes
    await shows OK 4 CLUSTER MEET 127.27.0.3 $port
    await shows OK 3 CLUSTER MIGRATESLOTS SLOTSRANGE 0 8191 NODE "$(cli 4 CLUSTER MYID)"
    await shows success 3 CLUSTER GETSLOTMIGRATIONS
    write_at_front 4 echo "CONFIG SET spread-keys 'session:* cache:*'"
    await shows cache 4 CONFIG GET spread-keys
    fence_link
    write_at_front 4 front_writes 2
    stop 3 TERM
    start_with_front 3
    fence_link
    write_at_front 4 front_writes 3
    anchor_reads | tee anchor-reads | front 4 --csv >anchor-expected
    stop 3 KILL
    stop 4 KILL
}

{
    echo 'KEYS * WITHVALUES'
    echo DBSIZE
    ! is_since 1.6.0 || seventh_level_reads
    ! is_since 1.5.0 || sixth_level_reads
    ! is_since 1.4.0 || fifth_level_reads
    ! is_since 1.3.0 || fourth_level_reads
    ! is_since 1.2.0 || third_level_reads
    ! is_since 1.1.0 || second_level_reads
    ! is_since 1.0.0 || typed_reads
} >reads
record_single_nodes
record_cluster
if is_since 1.1.0; then
    record_archive archived archive
    record_shards
fi
if is_since 1.2.0; then
    repeat 7 64 >backup.key
    record_archive "$work/encrypting" encrypted --backup-key-file backup.key
fi
! is_since 1.3.0 || record_swap
! is_since 1.4.0 || record_step
! is_since 1.5.0 || record_anchor
find . -name lock.mdb -delete
# Their random bytes only hold disk space, and do not compress.
find . -name '*.reserve' -exec shred --iterations=0 --zero --exact {} +
tar --sort=name --owner=0 --group=0 --numeric-owner --sparse -c . | gzip -9n >"$here/$version.tar.gz"
