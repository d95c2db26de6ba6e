#!/usr/bin/env bash
# Installs what the tests need, builds, and runs them. The last line is "N passed, N failed" (and ", N skipped" if some were).
#   ./test.sh                       the stages unit and smoke, without the tests of tests/long-tests.txt
#   ./test.sh ci                    also these tests, lint and cluster
#   ./test.sh all                   every stage
#   ./test.sh STAGE...              unit        each project from inside, and the simulation
#                                   smoke       real processes: redis-cli, --join, a failover, kill -9, power loss, a snapshot
#                                   lint        the format check, the analyzers, shellcheck, the workflows, the pages, and the lock files under a later SDK
#                                   cluster     Conformance, Cluster and Crash, and the model of consensus
#                                   clients     client libraries
#                                   containers  the image, the Compose file and the chart
#                                   rehearsal   the packaged program as production runs it, and Conformance on it
#                                   portable    the path of Windows and macOS: forced on Linux, and under Wine
#                                   release     the packages as people install them, the way back to the last release, the oldest SDK, a later LMDB
#   ./test.sh Storage Tidy          the test projects whose name contains one of these words
#   ./test.sh quick Server [CLASS]  the loop of edit and test: see tests/quick.sh
#   ./test.sh vm [PART...]          outside "all": the packages under a real systemd and Docker, and power cuts; see tests/vm/README.md
set -euo pipefail

# shellcheck source=tests/tools.sh
source "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/tests/tools.sh"
cd "$root"
[ "${1:-}" != quick ] || exec tests/quick.sh "${@:2}"
[ "${1:-}" != vm ] || exec tests/vm/run.sh "${@:2}"
source tests/processes.sh
source tests/report.sh
source tests/portable/stage.sh

all_stages=(unit smoke lint cluster clients containers rehearsal portable release)
process_projects=(KvNode.Conformance KvNode.Crash.Tests KvNode.Cluster.Tests)
stages=()
projects=()
started_jobs=()
short_filter=()

read_arguments() {
    local word found
    if [ $# = 0 ]; then
        stages=(unit smoke)
        mapfile -t short_filter < <(sed -n 's/^[A-Z].*/-method-\n*.&/p' tests/long-tests.txt)
        export KVNODE_SIMULATION_SEEDS=${KVNODE_SIMULATION_SEEDS:-100}
    fi
    for word in "$@"; do
        if [[ $word == @(-h|--help|help) ]]; then
            sed -n '2,/^[^#]/s/^# //p' test.sh
            exit
        elif [ "$word" = ci ]; then
            stages+=(unit smoke lint cluster)
        elif [ "$word" = all ]; then
            stages+=("${all_stages[@]}")
            export KVNODE_SIMULATION_SEEDS=${KVNODE_SIMULATION_SEEDS:-2000}
        elif [[ " ${all_stages[*]} " == *" $word "* ]]; then
            stages+=("$word")
        else
            found=$(project_names | grep -F -e "$word") || die 64 "'$word' is neither a stage nor a test project: see ./test.sh --help"
            mapfile -t -O "${#projects[@]}" projects <<<"$found"
        fi
    done
}

project_names() { test_projects | cut -d / -f 2; }

# wants name...: whether one of these stages or projects was asked for.
wants() {
    local name
    for name in "$@"; do
        [[ " ${stages[*]} ${projects[*]} " != *" $name "* ]] || return 0
    done
    return 1
}

install_tools() {
    need_basic_tools
    if wants cluster clients containers rehearsal portable release "${process_projects[@]}" KvNode.Clients.Tests KvNode.Rehearsal; then
        need_test_tools
    fi
    ! wants lint KvNode.Tidy || need_lint_tools
    ! wants cluster || need_model_tools
    ! wants release || need_package_checkers
    ! wants containers KvNode.Cluster.Tests || need_container_tools
    if wants clients KvNode.Clients.Tests; then
        need_client_interpreters
        tests/clients.sh || true
    fi
    # A test fails for a missing tool only if this run has tried to install it. The stage unit alone installs no server of conda-forge.
    if [ "${CI:-}" = true ] && { wants cluster || ! wants unit; }; then
        export KVNODE_REQUIRE_TOOLS=1
    fi
    note installation $SECONDS 0 0 0
}

start() { # command...
    "$@" <&0 &
    started_jobs+=($!)
}

# await job...: a job that dies before its last step must not pass for a success.
await() {
    local job
    for job in "$@"; do
        wait "$job" || step build "job-$job" false || true
    done
}

await_started() {
    await "${started_jobs[@]}"
    started_jobs=()
}

# in_idle_time command...: it takes only the CPU time that the other tests leave, so it may take as long as the whole run.
in_idle_time() {
    project_seconds_max=$((4 * project_seconds_max))
    renice -n 19 -p "$BASHPID" >/dev/null || true
    "$@"
}

compile() { dotnet_tool build --configuration Release "${no_servers[@]}" "$@"; }

compile_variant() { compile src/KvNode.Server "${without_lint[@]}" "-p:$1=true"; }

# The program, the packages and the variants take their assemblies from this build.
build_solution() {
    local checks=("${without_lint[@]}")
    ! wants lint || checks=(-p:RunAnalyzers=true)
    step build restore dotnet_tool restore KvNode.sln --locked-mode "${checks[@]}" "${no_servers[@]}" &&
        step build build compile KvNode.sln --no-restore -maxCpuCount "${checks[@]}" -p:WithNextProgram=false &&
        step build program ./build.sh
}

# The tests of processes start thousands of nodes, and the native program starts ten times as fast. That repays its build.
build_variants() {
    if wants containers rehearsal release KvNode.Rehearsal; then
        step build release ./build.sh release || return
    elif wants cluster clients; then
        step build native ./build.sh native || return
    fi
    ! wants cluster KvNode.Cluster.Tests || step build next-program compile_variant NextClusterLevel || return
    ! wants portable || build_portable || return
}

# Any project that has no other stage tests from inside.
run_unit_tests() {
    local project
    for project in $(project_names | grep -vxE 'KvNode\.(Clients|Cluster|Conformance|Crash|Rehearsal|Server|Simulation|Tidy)(\.Tests)?'); do
        run_tests unit "$project" "$project" "${short_filter[@]}"
    done
}

# If the program fails at its main job, hundreds of other tests would only wait for their timeouts.
run_smoke_tests() {
    local project
    for project in "${process_projects[@]}"; do
        KVNODE_BIN=${KVNODE_BIN:-$program} run_tests smoke "$project.Smoke" "$project" -trait Stage=Smoke "${short_filter[@]}"
        if has_failed smoke; then
            echo "the run has stopped early, because the stage smoke failed" >>"$results/failures"
            return 1
        fi
    done
}

run_without_deadline() {
    ! wants unit || run_tests unit KvNode.Simulation KvNode.Simulation "${short_filter[@]}"
    ! wants cluster || run_script cluster model tests/model/check.sh
    if wants lint; then
        step lint format dotnet_tool format whitespace . --folder --verify-no-changes --exclude artifacts || true
        step lint scripts tests/lint-scripts.sh || true
        run_script lint later-sdk tests/systems.sh later-sdk
        run_script lint no-apt tests/systems.sh no-apt
    fi
}

# run_conformance name filter...: confined in the rehearsal. If no process can be confined, the tests of KvNode.Rehearsal say why.
run_conformance() {
    if wants rehearsal && tests/confine.sh --share "$results" true 2>/dev/null; then
        with_confined_program run_tests rehearsal "$1" KvNode.Conformance "${@:2}" || step rehearsal confinement false || true
    elif wants cluster rehearsal; then
        run_tests cluster "$1" KvNode.Conformance "${@:2}"
    fi
}

run_conformance_and_crash() {
    run_conformance KvNode.Conformance -trait- Kind=Timing
    ! wants cluster || run_tests cluster KvNode.Crash.Tests KvNode.Crash.Tests -class- '*.RollbackTests' -class- '*.UnfinishedUpgradeTests'
}

# These tests wait for much of their time, so two projects share the machine. Their collections Timing follow, one at a time.
run_process_tests() {
    local cluster=(KvNode.Cluster.Tests -namespace- '*.Containers')
    ! wants cluster || start run_tests cluster KvNode.Cluster.Tests "${cluster[@]}" -trait- Kind=Timing
    start run_conformance_and_crash
    await_started
    ! wants cluster || run_tests cluster KvNode.Cluster.Tests.Timing "${cluster[@]}" -trait Kind=Timing
    run_conformance KvNode.Conformance.Timing -trait Kind=Timing
}

try_image() {
    if [ "$(id -u)" = 0 ]; then
        tests/image.sh
    else
        echo "skipped: root is missing: the image cannot be built"
    fi
}

try_packages() {
    ! wants release || run_script release packages tests/packages.sh
    ! wants release || run_script release library tests/library.sh
    ! wants containers || run_script containers image try_image
    ! wants release || run_script release oldest-sdk tests/systems.sh oldest-sdk
    ! wants release || run_script release later-lmdb tests/systems.sh later-lmdb
    ! wants release || step release last-release tests/releases/build.sh 1.6.0 || true
}

run_deployment_tests() {
    start in_idle_time try_packages
    ! wants containers || run_tests containers KvNode.Cluster.Tests.Containers KvNode.Cluster.Tests -namespace '*.Containers'
    ! wants clients || run_tests clients KvNode.Clients.Tests KvNode.Clients.Tests
    ! wants rehearsal || run_tests rehearsal KvNode.Rehearsal KvNode.Rehearsal
    await_started
    if wants release; then
        KVNODE_RELEASE_1_6_0=$(tests/releases/build.sh 1.6.0) run_tests release KvNode.Crash.Tests.Rollback KvNode.Crash.Tests \
            -class '*.RollbackTests' -class '*.UnfinishedUpgradeTests'
        KVNODE_RELEASE_1_6_0=$(tests/releases/build.sh 1.6.0) run_tests release KvNode.Cluster.Tests.Upgrade KvNode.Cluster.Tests \
            -method '*.IndexesOfTheLastReleaseAnswerThroughAnUpgrade' -class '*.CertificateAccessTests' -explicit only
    fi
}

run_stages() {
    local building idle project
    build_solution || return 0
    in_idle_time run_without_deadline &
    idle=$!
    build_variants <&0 &
    building=$!
    ! wants unit || start run_tests unit KvNode.Server.Tests KvNode.Server.Tests "${short_filter[@]}"
    ! wants smoke || run_smoke_tests || return 0
    ! wants unit || run_unit_tests
    ! wants lint || run_tests lint KvNode.Tidy KvNode.Tidy
    await_started
    wait "$building" || step build variants false || return 0

    ! wants rehearsal KvNode.Rehearsal || export_package
    for project in "${projects[@]}"; do
        run_tests projects "$project" "$project"
    done
    export KVNODE_BIN=${KVNODE_BIN:-$root/artifacts/native/kvnode}
    run_process_tests
    run_deployment_tests
    ! wants portable || run_portable_tests
    await "$idle"
}

mark_run ./test.sh "$@"
read_arguments "$@"
begin_report
install_tools
begin_run
show_progress &
# In the background, because bash handles a signal only after the command in its foreground has ended.
start run_stages
await_started
end_processes
print_report
