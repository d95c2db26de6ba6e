#!/usr/bin/env bash
# Everything the tests need, then all tests. Last line: "N passed, N failed" (and ", N skipped" where some were).
#   ./test.sh                       everything
#   ./test.sh lint                  one stage: the format check, the analyzers, the workflows, and the tests of the pages
#   ./test.sh unit                  one stage: each project from inside, and the simulation
#   ./test.sh cluster               one stage: processes under faults, and client libraries
#   ./test.sh rehearsal             one stage: the packaged program as production runs it, and the conformance suite on it
#   ./test.sh release               one stage: the packages of ./build.sh release, installed as people do
#   ./test.sh Storage Tidy          only the test projects whose name contains one of these words
#   ./test.sh quick Server [CLASS]  the loop of edit and test: see tests/quick.sh
set -euo pipefail

source "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/tests/tools.sh"
cd "$root"
[ "${1:-}" != quick ] || exec tests/quick.sh "${@:2}"
source tests/report.sh

wanted=("$@")
compiler=kvnode-$$

stage_of() { # project
    case $1 in
        KvNode.Tidy) echo lint ;;
        KvNode.Cluster.Tests | KvNode.Crash.Tests | KvNode.Clients.Tests) echo cluster ;;
        KvNode.Conformance | KvNode.Rehearsal) echo rehearsal ;;
        *) echo unit ;;
    esac
}

has_stage() { [ "${#wanted[@]}" = 0 ] || [[ " ${wanted[*]} " == *" $1 "* ]]; }

is_wanted() { # project
    local word
    has_stage "$(stage_of "$1")" && return 0
    for word in "${wanted[@]}"; do
        [[ $1 == *"$word"* ]] && return 0
    done
    return 1
}

# await job: a job that dies before its last step must not pass for a success.
await() { wait "$1" || step build "job-$1" false || true; }

# in_idle_time command...: it has no deadline, so it takes only the CPU time that the tests leave.
in_idle_time() {
    renice -n 19 -p "$BASHPID" >/dev/null || true
    "$@"
}

need_tools() {
    need_test_tools
    ! has_stage lint || need_actionlint
    ! is_wanted KvNode.Clients.Tests || need_client_interpreters
    ! is_wanted KvNode.Cluster.Tests || need_container_tools
}

# Without the client libraries their tests fail in continuous integration, and are skipped elsewhere.
fetch_packages() {
    ! is_wanted KvNode.Clients.Tests || quietly tests/clients.sh || true
    ! has_stage release || tests/packages.sh prepare "$debian" >/dev/null 2>&1 || true
    note downloads $SECONDS 0 0 0
}

# with_compiler command...: all builds share one compiler process, which saves half of their time.
with_compiler() {
    share_compiler "$compiler"
    DOTNET_TieredPGO=0 KVNODE_COMPILER=$compiler "$@"
}

stop_compiler() {
    dotnet exec "$DOTNET_ROOT/sdk/$(dotnet --version)/Roslyn/bincore/VBCSCompiler.dll" -shutdown -pipename:"$compiler" >/dev/null 2>&1 || true
}

compile() { dotnet build --configuration Release "${no_servers[@]}" "$@"; }

# The program, the packages and the variants take their assemblies from this build.
build_solution() {
    step build restore dotnet restore KvNode.sln --locked-mode "${no_servers[@]}" &&
        step build build compile KvNode.sln --no-restore -maxCpuCount -p:RunAnalyzers=false &&
        step build program ./build.sh
}

build_variants() {
    ! { has_stage cluster || has_stage release || is_wanted KvNode.Rehearsal; } || step build release ./build.sh release || return
    ! is_wanted KvNode.Cluster.Tests || step build next-program build_next || return
    ! has_stage lint || step lint without-transfer compile src/KvNode.Server -p:WithoutTransfer=true -p:RunAnalyzers=false || true
}

check_workflows() {
    [ -n "${ACTIONLINT:-}" ] || { echo "skipped: actionlint missing: ./test.sh installs it if micromamba is there" && return; }
    PATH=$PATH:$(dirname "$ACTIONLINT") "$ACTIONLINT" .github/workflows/*.yml
}

# The analyzers take several times as long as the compiler, so they have a build of their own, which no test waits for.
lint() {
    step lint format dotnet format whitespace . --folder --verify-no-changes --exclude artifacts || true
    step lint workflows check_workflows || true
    step lint analyzers with_compiler compile KvNode.sln -p:ArtifactsPath="$root/artifacts/lint" || true
    stop_compiler
}

# run project [suffix filter...]: a stage that starts processes tests the program that people install, which also starts ten times as fast.
# Where no process can be confined, the tests of KvNode.Rehearsal say why. They fail in continuous integration, and are skipped elsewhere.
run() {
    is_wanted "$1" || return 0
    local stage command
    stage=$(stage_of "$1")
    command=(run_tests "$stage" "$1${2:-}" "$1" "${@:3}")
    if ! has_stage "$stage" || [[ $stage != cluster && $1 != KvNode.Conformance ]]; then
        "${command[@]}"
    elif [ "$1" = KvNode.Conformance ] && tests/confine.sh --share "$results" true 2>/dev/null; then
        with_confined_program "${command[@]}" || step "$stage" confinement false || true
    else
        KVNODE_BIN=$root/artifacts/release/kvnode "${command[@]}"
    fi
}

run_unit_tests() {
    local project
    for project in $(test_projects | cut -d / -f 2); do
        [[ $(stage_of "$project") != @(unit|lint) || $project == KvNode.Simulation ]] || run "$project"
    done
}

# These tests wait for most of their time, so two projects share the machine. Their collections Timing follow, one at a time.
run_process_tests() {
    local cluster project
    for project in KvNode.Cluster.Tests KvNode.Crash.Tests; do run "$project" "" -trait- Kind=Timing; done &
    cluster=$!
    run KvNode.Conformance "" -trait- Kind=Timing
    ! has_stage release || { step release packages tests/packages.sh "$debian" && note release 0 1 0 0; } || true
    await "$cluster"
    for project in KvNode.Cluster.Tests KvNode.Conformance KvNode.Crash.Tests; do
        ! grep -rqF --include='*.cs' '[Collection<Timing>' "tests/$project" || run "$project" .Timing -trait Kind=Timing
    done
    run KvNode.Clients.Tests
    run KvNode.Rehearsal
}

run_without_deadline() {
    ! has_stage lint || lint
    run KvNode.Simulation
}

finish() {
    wait
    print_report
    exit
}

need_dotnet
export_dotnet_root
begin_report
debian=$(mktemp -d)
trap 'stop_compiler; rm -rf --one-file-system "$debian"' EXIT

# Downloads run during the build. They keep the terminal, where sudo may ask for a password.
need_tools <&0 &
installing=$!
fetch_packages <&0 &
fetching=$!
with_compiler build_solution || finish
wait "$installing"
# They are installed by now. This sets their variables.
need_tools

in_idle_time with_compiler build_variants <&0 &
building=$!
run_unit_tests
wait "$building" || step build variants false || finish
stop_compiler
await "$fetching"

in_idle_time run_without_deadline &
idle=$!
run_process_tests
await "$idle"
finish
