#!/usr/bin/env bash
# How long do clients wait when the leader dies, stops, hands over, or loses links? bench/failover.sh [rounds]
#
# Three nodes with the default timeouts reach each other through proxies, which make the partitions. A client at each node that is to serve
# sends SET and GET in turn. A round's time is the longest wait of any of them. The faults and their bounds are in
# tests/KvNode.Cluster.Tests/FailoverTests.cs, and the exit code is 1 if a round misses its bound. Ten rounds take about five minutes.
#
#   KVNODE_BIN=artifacts/kvnode/kvnode
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

[ -n "${KVNODE_BIN:-}" ] || ./build.sh >&2
dotnet build tests/KvNode.Cluster.Tests -c Release -nodeReuse:false -p:UseSharedCompilation=false -p:RunAnalyzers=false -p:WithNextProgram=false >&2
KVNODE_BIN=$(readlink -f "${KVNODE_BIN:-artifacts/kvnode/kvnode}") KVNODE_ROUNDS=${1:-10} \
    dotnet exec artifacts/bin/KvNode.Cluster.Tests/release/KvNode.Cluster.Tests.dll -noLogo -noColor -explicit only -showLiveOutput \
    -method '*.FailoverTests.PrintsTheTimesOfAllFaults' | awk '/\[OUTPUT\] \|/ { sub(/.*\[OUTPUT\] /, ""); print; fflush(); next } { print >"/dev/stderr" }'
