#!/usr/bin/env bash
# Everything the tests need, then all tests. Last line: "N passed, N failed" (and ", N skipped" where some were).
#   ./test.sh                       everything
#   ./test.sh lint                  one stage: the format check, the analyzers, and the tests of the pages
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

results=$root/artifacts/test
project_seconds_max=2400
wanted=("$@")

# note passed failed skipped: in a file, because some steps run beside others.
note() { printf '%s %s %s\n' "$@" >>"$results/sums"; }

print_slowest() {
    compgen -G "$results/*.xml" >/dev/null || return 0
    printf 'slowest tests:\n'
    sed 's/<test /\n&/g' "$results"/*.xml | sed -n 's/^<test [^>]* time="\([0-9.]*\)"[^>]* type="\([^"]*\)" method="\([^"]*\)".*/\1 \2.\3/p' |
        sort -rn | awk 'NR <= 10 { printf "%6.1f s  %s\n", $1, $2 }'
}

# At the end, because a long output may be cut at its front.
print_failed() {
    compgen -G "$results/*.log" >/dev/null || return 0
    grep -h -A 4 -F '[FAIL]' "$results"/*.log | cut -c 1-400 | head -n 60 || true
}

finish() {
    local passed failed skipped line
    wait
    rm -rf --one-file-system "$debian"
    print_slowest
    print_failed
    read -r passed failed skipped < <(awk '{ p += $1; f += $2; s += $3 } END { print p + 0, f + 0, s + 0 }' "$results/sums")
    line="$passed passed, $failed failed"
    [ "$skipped" = 0 ] || line="$line, $skipped skipped"
    printf '%s\n' "$line"
    [ "$failed" = 0 ] && [ "$passed" != 0 ]
    exit
}

# step name command...: quiet when it succeeds; otherwise its output, and one failure more.
step() {
    local name=$1 log=$results/$1.log started=$SECONDS
    shift
    if "$@" >"$log" 2>&1; then
        printf '%s: ok (%s s)\n' "$name" $((SECONDS - started))
        grep -F ' skipped: ' "$log" || true
    else
        cat "$log"
        printf '%s: FAILED (%s s)\n' "$name" $((SECONDS - started))
        note 0 1 0
        return 1
    fi
}

# count report attribute: one number of an xunit XML report.
count() { sed -n "s/^.*<assembly [^>]* $2=\"\([0-9]*\)\".*$/\1/p" "$1" | head -n 1; }

# run_project name: runs one test project, prints its line, adds to the sums.
run_project() {
    local name=$1 started=$SECONDS code=0
    local log=$results/$name.log report=$results/$name.xml
    timeout --kill-after=20 "$project_seconds_max" dotnet exec "artifacts/bin/$name/release/$name.dll" \
        -noLogo -noColor -xml "$report" >"$log" 2>&1 </dev/null || code=$?
    local ok=0 bad=0 left=0 broken=0
    if [ -f "$report" ]; then
        ok=$(count "$report" passed)
        bad=$(count "$report" failed)
        left=$(count "$report" skipped)
        broken=$(count "$report" errors)
    fi
    ok=${ok:-0} bad=${bad:-0} left=${left:-0} broken=${broken:-0}
    local trouble=""
    if [ "$code" = 124 ] || [ "$code" = 137 ]; then
        trouble="stopped after $project_seconds_max s"
    elif [ "$broken" != 0 ]; then
        trouble="$broken errors outside the tests"
    elif [ $((ok + bad)) = 0 ]; then
        trouble="no test ran"
    elif [ "$code" != 0 ] && [ "$bad" = 0 ]; then
        trouble="exit code $code"
    fi
    # Trouble that no failed test stands for counts as one failure.
    [ -z "$trouble" ] || bad=$((bad + 1))
    [ "$bad" = 0 ] || cat "$log"
    grep -A 1 -F '[SKIP]' "$log" || true
    printf '%s: %s passed, %s failed, %s skipped (%s s)%s\n' \
        "$name" "$ok" "$bad" "$left" $((SECONDS - started)) "${trouble:+: $trouble}"
    note "$ok" "$bad" "$left"
}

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

# with_compiler command...: its builds share one compiler process, which saves half of their time and ends with them.
with_compiler() {
    local code=0 name=kvnode-$BASHPID
    local no_servers=(-nodeReuse:false -p:SharedCompilationId="$name")
    KVNODE_COMPILER=$name "$@" || code=$?
    dotnet exec "$DOTNET_ROOT/sdk/$(dotnet --version)/Roslyn/bincore/VBCSCompiler.dll" -shutdown -pipename:"$name" >/dev/null 2>&1 || true
    return "$code"
}

build_all() {
    step restore dotnet restore KvNode.sln --locked-mode "${no_servers[@]}" &&
        step build dotnet build KvNode.sln --no-restore --configuration Release -p:RunAnalyzers=false "${no_servers[@]}" &&
        step program ./build.sh || return
    ! is_wanted KvNode.Cluster.Tests || step next-program build_next || return
    ! { has_stage cluster || has_stage release || is_wanted KvNode.Rehearsal; } || step release ./build.sh release
}

# These wait for the network most of the time, so they run beside the build.
fetch_all() {
    # Without the libraries their tests fail in continuous integration, and are skipped elsewhere.
    ! is_wanted KvNode.Clients.Tests || quietly tests/clients.sh || true
    ! is_wanted KvNode.Clients.Tests || need_python_applications
    ! is_wanted KvNode.Cluster.Tests || need_container_tools
    ! has_stage release || tests/packages.sh prepare "$debian" >/dev/null 2>&1 || true
}

analyze() {
    local options=(--configuration Release -p:ArtifactsPath="$root/artifacts/lint" "${no_servers[@]}")
    step analyzers dotnet build KvNode.sln "${options[@]}" &&
        step without-transfer dotnet build src/KvNode.Server "${options[@]}" -p:WithoutTransfer=true
}

lint() {
    step format dotnet format whitespace . --folder --verify-no-changes --exclude artifacts || true
    with_compiler analyze || true
}

# in_idle_time command...: it has no deadline, so it takes only the processor time that the builds and the other tests leave.
in_idle_time() {
    renice -n 19 -p "$BASHPID" >/dev/null || true
    "$@"
}

# Where no process can be confined, the tests of KvNode.Rehearsal say why. They fail in continuous integration, and are skipped elsewhere.
run_conformance() {
    if tests/confine.sh --share "$results" true 2>/dev/null; then
        with_confined_program run_project KvNode.Conformance || note 0 1 0
    else
        KVNODE_BIN=$root/artifacts/release/kvnode run_project KvNode.Conformance
    fi
}

# A stage that starts processes tests the program that people install. It also starts ten times as fast.
run_in_its_stage() { # project
    if [ "$1" = KvNode.Conformance ] && has_stage rehearsal; then
        run_conformance
    elif [ "$(stage_of "$1")" = cluster ] && has_stage cluster; then
        KVNODE_BIN=$root/artifacts/release/kvnode run_project "$1"
    else
        run_project "$1"
    fi
}

rm -rf "$results"
mkdir -p "$results"
note 0 0 0
need_test_tools
debian=$(mktemp -d)
fetch_all &
fetching=$!
! has_stage lint || in_idle_time lint &
with_compiler build_all || finish
wait "$fetching"
# They are installed by now. This sets their variables.
! is_wanted KvNode.Clients.Tests || need_python_applications
! is_wanted KvNode.Cluster.Tests || need_container_tools

! is_wanted KvNode.Simulation || in_idle_time run_project KvNode.Simulation &
for project in tests/*/*.csproj; do
    name=$(basename "$project" .csproj)
    grep -q '<IsTestProject>true' "$project" && is_wanted "$name" || continue
    [ "$name" = KvNode.Simulation ] || run_in_its_stage "$name"
done

! has_stage release || step packages tests/packages.sh "$debian" || true
finish
