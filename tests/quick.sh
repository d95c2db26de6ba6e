#!/usr/bin/env bash
# The loop of edit and test. It builds one project and its references, without analyzers and with the compiler server, in artifacts/quick.
#   ./test.sh quick Server                  all tests of the project with this word in its name
#   ./test.sh quick Server DumpTests ...    only these classes; DumpTests.SomeTest is one test
#   ./test.sh quick                         only builds the program: artifacts/quick/bin/KvNode.Server/release/kvnode
#   ./test.sh quick confined Conformance ...   the same on the packaged program, confined as in the stage rehearsal
#   ./test.sh quick lint Server ...         the format check, and the analyzers on these test projects and their references
set -euo pipefail

# shellcheck source=tests/tools.sh
source "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/tools.sh"
cd "$root"

quick=$root/artifacts/quick
server=src/KvNode.Server/KvNode.Server.csproj
without_analyzers=(-p:RunAnalyzers=false -p:GenerateDocumentationFile=false)

project_of() { # word
    local found
    found=$(test_projects | grep -i "KvNode\.[^/]*$1[^/]*/" || true)
    [ "$(wc -w <<<"$found")" = 1 ] ||
        die 64 "'$1' must name one test project: $(test_projects | cut -d / -f 2 | cut -d . -f 2 | xargs)"
    printf '%s\n' "$found"
}

# compile project folder options...: restores only when a project file is newer than the last restore.
compile() {
    local project=$1 folder=$2 restore=(--no-restore)
    local restored=$folder/$(basename "$project").restored
    shift 2
    [ -f "$restored" ] && [ -z "$(find Directory.*.props {src,tests}/*/*.csproj -newer "$restored")" ] || restore=()
    quietly dotnet_tool build "$project" "${restore[@]}" --configuration Release --nologo --verbosity quiet -maxCpuCount:1 \
        -p:ArtifactsPath="$folder" -p:NuGetAudit=false "$@" || die 1 "$project failed (see above)"
    touch "$restored"
}

need_test_tools
if [ $# = 0 ]; then
    compile "$server" "$quick" "${without_analyzers[@]}"
    exit
fi

if [ "$1" = lint ]; then
    for word in "${@:2}"; do
        project=$(project_of "$word")
        compile "$project" "$quick/lint" -p:WithNextProgram=false
    done
    exec dotnet format whitespace . --folder --verify-no-changes --exclude artifacts
fi

launcher=()
[ "$1" != confined ] || { launcher=(with_confined_program) && shift; }
project=$(project_of "$1")
name=$(basename "$project" .csproj)
with_next_program=false
if [[ $# = 1 || $* =~ Upgrade|Nemesis|DataType ]]; then
    with_next_program=true
fi
compile "$project" "$quick" "${without_analyzers[@]}" -p:WithNextProgram=$with_next_program
# A test must not find one that is older than the code.
[ $with_next_program = true ] || export KVNODE_NEXT_BIN=${KVNODE_NEXT_BIN:-$quick/not-built}
if [ "${#launcher[@]}" != 0 ] || [ "$name" = KvNode.Rehearsal ]; then
    [ -n "${KVNODE_DEB:-}" ] || ./build.sh release
    export_package
fi
[ "$name" != KvNode.Tidy ] || need_headers
[ "$name" != KvNode.Cluster.Tests ] || need_container_tools
[ "$name" != KvNode.Clients.Tests ] || [ -f artifacts/clients/installed ] || tests/clients.sh || true
[ "$name" != KvNode.Clients.Tests ] || need_client_interpreters

filters=()
for class in "${@:2}"; do
    [[ $class == *Tests ]] && filters+=(-method "*.$class.*") || filters+=(-method "*.$class")
done
"${launcher[@]}" dotnet exec "$quick/bin/$name/release/$name.dll" -noLogo -noColor "${filters[@]}" </dev/null | tee "$quick/$name.log"
! grep -q 'Total: 0\b' "$quick/$name.log" || die 64 "no test of $name has such a name: ${*:2}"
