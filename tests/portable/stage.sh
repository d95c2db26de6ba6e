#!/usr/bin/env bash
# The stage "portable" of test.sh, which sources this file.
# shellcheck disable=SC2034,SC2154
set -euo pipefail

portable=$root/artifacts/portable

# LightningDB's libraries are changed for x86-64 only, and Wine's network of its own needs root.
can_run_portable() { [ "$(uname -m)" = x86_64 ] && unshare --net true 2>/dev/null; }

build_portable() {
    can_run_portable || return 0
    step build portable-linux tests/portable.sh linux && step build portable-wine tests/portable.sh wine && step build library ./build.sh library
}

# run_listed name project kind...: the tests that tests/portable/tests.txt has under these kinds.
run_listed() {
    local filter trait=-trait-
    [ "$3" != timing ] || trait=-trait
    mapfile -t filter < <(awk -v project="$2" -v kinds=" ${*:3} " '
        $2 == project && index(kinds, " " $1 " ") { print "-method\n*." $3 }
        $2 == project && $1 == "except" { print "-method-\n*." $3 }' tests/portable/tests.txt)
    run_tests portable "KvNode.$2.$1" "KvNode.$2" -explicit on "$trait" Kind=Timing "${filter[@]}"
}

run_portable_on_linux() {
    local project
    KVNODE_PORTABLE_LMDB=$portable/liblmdb.so run_listed Portable Storage.Tests linux ${KVNODE_PORTABLE_NIGHTLY:+nightly}
    for project in Conformance Crash.Tests Cluster.Tests; do
        KVNODE_BIN=$portable/kvnode run_listed Portable "$project" linux ${KVNODE_PORTABLE_NIGHTLY:+nightly}
    done
    KVNODE_BIN=$portable/kvnode run_listed Portable.Timing Conformance timing
}

run_under_wine() {
    local test_launcher=(tests/portable.sh isolated)
    KVNODE_BIN=$portable/kvnode-wine run_listed Wine Conformance wine
    KVNODE_BIN=$portable/kvnode-wine run_listed Wine Crash.Tests wine
    KVNODE_BIN=$program KVNODE_WINE_BIN=$portable/kvnode-wine run_tests portable KvNode.Cluster.Tests.Wine KvNode.Cluster.Tests -explicit only -class '*.WineTests'
    run_script portable wine-library tests/portable.sh library
}

run_portable_tests() {
    if ! can_run_portable; then
        run_script portable portable echo "skipped: root or x86-64 is missing: the portable path cannot be tested"
        return
    fi
    start run_under_wine
    start run_portable_on_linux
    await_started
}
