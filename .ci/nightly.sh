#!/usr/bin/env bash
# The tests that are too long or too random for each commit. The output also goes to artifacts/nightly.log.
#   .ci/nightly.sh seeds        all stages with a new seed
#   .ci/nightly.sh simulation   20,000 new seeds of the consensus simulation
#   .ci/nightly.sh stalls       the stages cluster, clients and containers, while all nodes freeze for 2 s at random
#   .ci/nightly.sh soaks        five minutes of each open-ended test
#   .ci/nightly.sh upgrades     rolling upgrades from the programs of earlier releases
#   .ci/nightly.sh trial        an hour of faults on distant nodes, which are upgraded, grow to three shards and shrink again
#   .ci/nightly.sh days         400 new seeds of an operator's day: restored, lost and damaged volumes
#   .ci/nightly.sh portable     the stage portable with its longer list of tests
#   .ci/nightly.sh vm           the packages in a guest with systemd and Docker, and power cuts
#   .ci/nightly.sh arm64        the arm64 package under qemu: the smoke tests, a cluster with x86-64, its installation and its images
set -euo pipefail

source "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/../build.sh"
cd "$root"

seed=${KVNODE_SEED:-$((SRANDOM % 2000000000 + 1))}
case "$*" in
    seeds) command=(KVNODE_SEED="$seed" .ci/run all) ;;
    simulation) command=(dotnet run -c Release --project tests/KvNode.Simulation -- --seeds "$seed..$((seed + 19999))") ;;
    stalls) command=(KVNODE_SEED="$seed" KVNODE_STALLS=1 .ci/run cluster clients containers) ;;
    soaks) command=(tests/soak.sh 5 Soaks) ;;
    upgrades) command=(tests/soak.sh 1 Upgrades) ;;
    trial) command=(KVNODE_SEED="$seed" tests/soak.sh 60 LongTrialTests) ;;
    days) command=(KVNODE_SEED="$seed" KVNODE_DAYS=400 tests/soak.sh 1 OperatorDay.OperatorDayTests) ;;
    portable) command=(KVNODE_SEED="$seed" KVNODE_PORTABLE_NIGHTLY=1 .ci/run portable) ;;
    vm) command=(KVNODE_SEED="$seed" ./test.sh vm) ;;
    arm64) command=(KVNODE_SEED="$seed" bash -c 'tests/mixed.sh && tests/arm64.sh && tests/image.sh --arm64') ;;
    *) die 64 "usage: .ci/nightly.sh seeds|simulation|stalls|soaks|upgrades|trial|days|portable|vm|arm64" ;;
esac

mkdir -p artifacts
{ echo "${command[*]}" && env CI=true "${command[@]}"; } 2>&1 | tee artifacts/nightly.log
