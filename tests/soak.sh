#!/usr/bin/env bash
# Long runs of the open-ended tests: tests/soak.sh MINUTES [CLASS]
#
# MINUTES is the time of each open-ended test. CLASS is one of
#   KillTests         one node: kill -9 loops
#   PowerLossTests    one node: power loss
#   BridgeTests       power loss during a flush that rewrites committed pages
#   RestoreCrashTests kvnode restore under kill -9, power loss and a full disk; takes its own time
#   SlowCommandTests  random commands of the table: none keeps others waiting
#   CommandBoundsTests
#                     random commands, sizes and ways of sending: memory and entries stay bounded. KVNODE_CASES=. runs all
#   HeavyInputTests   three nodes of 256 MiB: the most expensive inputs, at once and tenfold; says latencies; takes its own time
#   SecrecyTests      random commands of users with few rights: none tells or changes a secret; takes its own time
#   RandomCopyTests   copies of slots while random commands change them: equal keys and revisions
#   LongStringTests   random changes of strings in chunks: the same results as with whole strings
#   CompressionTests  random commands on compressed strings and documents: the same results as without compression
#   EqualWorkTests    100,000 random writes of large values: nodes with other batches and buffers have the same loads and states
#   PacingTests       slow writes of many clients, and 10,000 appends to one document: entries stay short
#   LargeDeletionTests collections of 10 million members: deleted within a millisecond; takes its own time
#   CollectionSizeTests
#                     writes for all members of large collections: none is refused; takes its own time
#   Archive.S3ServiceTests
#                     an object of 9 GiB to SeaweedFS and back; takes its own time
#   Archive.LongLogTests
#                     a day's log from an S3 with 30 ms for each request: restored in two minutes and 256 MB; takes its own time
#   SameAsRedis.SameAsRedisTests
#                     random commands of each family: the same replies as from redis-server
#   SameAsRedis.DoubleTextTests
#                     random doubles: the same text as from redis-server
#   Front.FrontRowTests
#                     random pipelines through the front of three shards: the same replies as from one node
#   StreamStateTests  random stream commands: the same state as in redis-server
#   ReplicaRowTests   random writes: real replicas have what the node has
#   CollectionOrderTests   random writes: small values have the order of Redis
#   HostileLoginTests random logins, rules and handshakes: nobody gets in
#   SlowReadBoundTests
#                     100 and more slow reads at once, and a cursor of 400 MB, at a node of 256 MiB; takes its own time
#   ModuleSizeTests   100 million samples of a time series at a node of 256 MiB; takes its own time
#   StockLuaTests     random scripts: the same results as in the original Lua
#   PriceTests        random calls of Lua's functions: each ends within its budget
#   QuickAnglesTests  ten million arguments: the quick sines and arcsines have the bits of the series; takes its own time
#   GeoBorderTests    five million pairs of places: an estimate decides as their distance does; takes its own time
#   SlowDiskTests     three nodes: syncs of five seconds; takes its own time
#   LargeValueTests   three nodes: 20 clients with 64 MiB each; takes its own time
#   ThresholdTests    three unlike nodes beside a Redis: values around each size at which their form changes
#   SharedClusterTests
#                     three nodes with changing namespaces: each count equals a walk, and only caches lose keys; takes its own time
#   CodisMoveTests    two clusters: 100,000 keys of one tag and as many others move; takes its own time
#   MirrorTests       two mirrored clusters: equal keys after a broken link and the deaths of leaders
#   FeedCopyTests     a copy from a change feed equals the keys, while leaders die and slots move
#   FeedDeliveryTests a million keys expire while leaders die: one entry of a feed for each; takes its own time
#   SearchModelTests  queries equal a model while leaders die, and through the upgrade from the last release
#   SearchApplicationTests
#                     RedisVL's hybrid queries and cache on 100,000 documents in three languages; takes its own time
#   ArqTests          arq: 10,000 jobs, with workers at three nodes; takes its own time
#   LibraryTests      job libraries: 10,000 jobs each, through the leader's death; takes its own time
#   BalancerTests     the same and all other libraries, behind a TCP balancer; takes its own time
#   DistributedLockTests
#                     StackExchange.Redis: a lock passes on after the leader's death, 30 times; takes its own time
#   HugeRemovalTests  a small node removes names that exceed its memory, beside each reader of the effects; takes its own time
#   FailoverTests     three nodes: each fault of the leader and its links ten times, within its bound; takes its own time
#   NemesisTests      three and five nodes of two versions, random faults, also of clocks, lost files, flipped bits and copies of members:
#                     linearizable histories, equal states; says failover times.
#                     KVNODE_FAULTS='lose files,step all clocks' draws only these
#   ShardNemesisTests three shards of three nodes: slots move while leaders are killed, frozen or cut off
#   FrontFaultTests   the same with plain clients at the balancer ports, and with links that break
#   ZoneNemesisTests  three sites at 2 and 50 ms with 1% loss: kills, partitions, new members and certificates; linearizable histories
#   OperatorDay.OperatorDayTests
#                     three and five nodes: restored, lost and damaged volumes, and new addresses; the test follows the advice of the logs.
#                     KVNODE_DAYS=200 runs so many seeds, whatever time they take. Soaks leaves it out
#   LongTrialTests    distant nodes with TLS, a backup and the scrub: the upgrade from 1.6.0, growth to three shards and back, and faults of all kinds;
#                     no write is lost, and memory, descriptors and files level off. It needs root and eight minutes at least, and is meant for 60.
#                     It takes KVNODE_FAULTS too, and Soaks leaves it out
#   EarlierProgramTests
#                     the last release, built from the git history, node by node to today's; older ones by a stop of all nodes; takes its own time
#   Containers.KubernetesTests
#                     the chart: rollbacks, a lost majority, a restore from S3; takes its own time
#   Model             tests/model/check.sh: the model of consensus with larger bounds; takes its own time
#   Image             tests/image.sh: the Dockerfile, built and run; takes its own time
#   Parsers           damaged input for every parser: no crash, no hang, no memory without limit; all at the same time,
#                     each in a process of its own, with its log in artifacts/soak
#   Upgrades          EarlierProgramTests, SearchModelTests, CertificateAccessTests and Containers.KubernetesTests
#   Soaks             all others
# All of them without it. Crashes, upgrades, OperatorDayTests, LongLogTests, FailoverTests, ModuleSizeTests and the two of bounds run the program of ./build.sh release,
# the others that of ./build.sh.
# A failure prints the seed; KVNODE_SEED=<seed> repeats it. The last line names the classes that failed.
set -euo pipefail
cd "$(dirname "$0")/.."

minutes=${1:?usage: tests/soak.sh MINUTES [CLASS]}
upgrades="EarlierProgramTests SearchModelTests CertificateAccessTests Containers.KubernetesTests"
trials="LongTrialTests OperatorDay.OperatorDayTests"
soaks="EqualWorkTests PacingTests KillTests PowerLossTests BridgeTests RestoreCrashTests SlowCommandTests LargeDeletionTests CollectionSizeTests SecrecyTests RandomCopyTests LongStringTests CompressionTests GeneratedSplitTests FlippedBitTests StoreSalvageTests RottenRecordTests ExpiryIndexTests
    Archive.S3ServiceTests Archive.LongLogTests SameAsRedis.SameAsRedisTests SameAsRedis.DoubleTextTests Front.FrontRowTests StreamStateTests ReplicaRowTests CollectionOrderTests
    HostileLoginTests SlowReadBoundTests ModuleSizeTests StockLuaTests PriceTests QuickAnglesTests GeoBorderTests SlowDiskTests LargeValueTests ThresholdTests SharedClusterTests CodisMoveTests MirrorTests FeedCopyTests
    SearchApplicationTests FeedDeliveryTests ArqTests LibraryTests BalancerTests DistributedLockTests FailoverTests NemesisTests ShardNemesisTests FrontFaultTests ZoneNemesisTests CommandBoundsTests HeavyInputTests HugeRemovalTests Model Image Parsers"
case ${2:-} in
    Upgrades) classes=$upgrades ;;
    Soaks) classes=$soaks ;;
    *) classes=${2:-$soaks $upgrades $trials} ;;
esac

compile() { quietly dotnet build "tests/$1" -c Release "${without_lint[@]}" "${no_servers[@]}"; }

# run_class project class: xunit exits with 0 if no test has the name.
run_class() {
    local log=artifacts/soak/$2.log
    compile "$1" && dotnet exec "artifacts/bin/$1/release/$1.dll" -noColor -class "$1.$2" -explicit on -showLiveOutput | tee "$log" || return
    grep -aq 'Total: [1-9]' "$log" || { say "$1 has no class $2" && return 1; }
}

# fuzz project test: one line says how it went.
fuzz() {
    local log=artifacts/soak/$2.log verdict=ok TIMEFORMAT='%0R s, processor %0U + %0S s'
    { time dotnet exec "artifacts/bin/$1/release/$1.dll" -noColor -showLiveOutput -method "$2"; } >"$log" 2>&1 || verdict=FAILED
    echo "$2: $verdict, $(grep -aoE -m 1 '[0-9]+ rounds$' "$log"), $(tail -n 1 "$log")"
    [ $verdict = ok ]
}

fuzz_parsers() {
    local project test job jobs=() code=0 projects=(KvNode.{Raft,Scripts,Server,Storage}.Tests KvNode.Conformance)
    for project in "${projects[@]}"; do
        compile "$project" || return
    done
    for project in "${projects[@]}"; do
        for test in $(dotnet exec "artifacts/bin/$project/release/$project.dll" -noColor -list methods -trait Soak=Parsers | grep "^$project"); do
            fuzz "$project" "$test" &
            jobs+=($!)
        done
    done
    for job in "${jobs[@]}"; do
        wait "$job" || code=1
    done
    return $code
}

source tests/tools.sh
need_test_tools
build
[ "$classes" = Parsers ] || ./build.sh release
export KVNODE_SOAK_MINUTES=$minutes
mkdir -p artifacts/soak
failed=()
for class in $classes; do
    program=$PWD/artifacts/kvnode/kvnode
    case $class in
        Parsers) fuzz_parsers || failed+=("$class"); continue ;;
        SlowDiskTests | LargeValueTests | ThresholdTests | CodisMoveTests | MirrorTests | Feed*Tests | *NemesisTests) project=KvNode.Cluster.Tests ;;
        FailoverTests | CommandBoundsTests | HeavyInputTests | HugeRemovalTests | OperatorDay.*) project=KvNode.Cluster.Tests program=$PWD/artifacts/release/kvnode ;;
        EarlierProgramTests)
            project=KvNode.Crash.Tests
            KVNODE_RELEASE_0_1_0=$(tests/releases/build.sh 0.1.0)
            KVNODE_RELEASE_1_0_0=$(tests/releases/build.sh 1.0.0)
            KVNODE_RELEASE_1_5_0=$(tests/releases/build.sh 1.5.0)
            KVNODE_RELEASE_1_6_0=$(tests/releases/build.sh 1.6.0)
            export KVNODE_RELEASE_0_1_0 KVNODE_RELEASE_1_0_0 KVNODE_RELEASE_1_5_0 KVNODE_RELEASE_1_6_0
            ;;
        Model) tests/model/check.sh large || failed+=("$class"); continue ;;
        Image) tests/image.sh || failed+=("$class"); continue ;;
        Containers.KubernetesTests)
            project=KvNode.Cluster.Tests program=$PWD/artifacts/release/kvnode
            need_container_tools
            ;;
        DistributedLockTests) project=KvNode.Clients.Tests ;;
        SearchModelTests | CertificateAccessTests | LongTrialTests)
            project=KvNode.Cluster.Tests program=$PWD/artifacts/release/kvnode
            KVNODE_RELEASE_1_5_0=$(tests/releases/build.sh 1.5.0)
            KVNODE_RELEASE_1_6_0=$(tests/releases/build.sh 1.6.0)
            export KVNODE_RELEASE_1_5_0 KVNODE_RELEASE_1_6_0
            ;;
        ArqTests | BalancerTests | SearchApplicationTests) project=KvNode.Clients.Tests && tests/clients.sh && need_client_interpreters ;;
        LibraryTests) project=KvNode.Clients.Tests && tests/clients.sh && need_node ;;
        EqualWorkTests | GeoBorderTests | PacingTests | SlowCommandTests | LargeDeletionTests | CollectionSizeTests | SecrecyTests | RandomCopyTests | LongStringTests | CompressionTests | Archive.S3ServiceTests)
            project=KvNode.Server.Tests ;;
        Archive.LongLogTests) project=KvNode.Server.Tests program=$PWD/artifacts/release/kvnode ;;
        HostileLoginTests | SlowReadBoundTests | SameAsRedis.* | StreamStateTests | ReplicaRowTests | CollectionOrderTests) project=KvNode.Conformance ;;
        ModuleSizeTests) project=KvNode.Conformance program=$PWD/artifacts/release/kvnode ;;
        StockLuaTests | PriceTests | QuickAnglesTests) project=KvNode.Scripts.Tests ;;
        *) project=KvNode.Crash.Tests program=$PWD/artifacts/release/kvnode ;;
    esac
    KVNODE_BIN=$program run_class "$project" "$class" || failed+=("$class")
done
[ "${#failed[@]}" = 0 ] || die 1 "failed: ${failed[*]}"
