#!/usr/bin/env bash
# Builds an earlier release from the git history, and prints the path of its program: tests/releases/build.sh 0.1.0
set -euo pipefail
cd "$(dirname "$0")/../.."

case ${1:-} in
    0.1.0) commit=a8b2df2 ;;
    1.0.0) commit=12b3f78e ;;
    1.1.0) commit=3571d27f ;;
    1.2.0) commit=2b87f8d5 ;;
    1.3.0) commit=97b9d347 ;;
    1.4.0) commit=9aca81d2 ;;
    1.5.0) commit=ee6c3ee5 ;;
    1.6.0) commit=c688b6dd ;;
    *) echo "usage: tests/releases/build.sh 0.1.0|1.0.0|1.1.0|1.2.0|1.3.0|1.4.0|1.5.0|1.6.0" >&2 && exit 64 ;;
esac

cache=${XDG_CACHE_HOME:-$HOME/.cache}/kvnode/releases
folder=$cache/$commit
mkdir -p "$cache"

# One compiler process serves all projects: that of ./test.sh, or else this one.
compiler=kvnode-release-$$

clean_up() {
    local sdk
    rm -rf "$tree"
    sdk=$(dirname "$(readlink -f "$(command -v dotnet)")")/sdk/$(dotnet --version)
    dotnet exec "$sdk/Roslyn/bincore/VBCSCompiler.dll" -shutdown -pipename:"$compiler" >/dev/null 2>&1 || true
}

# Two runs take turns, and the second finds the program.
exec 9>"$folder.lock"
flock 9
if [ ! -x "$folder/kvnode" ]; then
    if ! git cat-file -e "$commit^{commit}" 2>/dev/null; then
        echo "release $1 is commit $commit, which this checkout lacks: run 'git fetch --unshallow'" >&2
        exit 66
    fi

    # Outside the checkout, because MSBuild takes settings from all folders above a project.
    tree=$folder.build
    rm -rf "$tree" "$folder"
    mkdir "$tree"
    trap clean_up EXIT
    git archive "$commit" | tar -x -C "$tree"
    # These releases ask for one SDK, and lock its version of ILLink. Only IsAotCompatible needs that package, and all others stay locked.
    cp global.json "$tree"
    sed -i '/^      "Microsoft.NET.ILLink.Tasks": {/,/^      }/d' "$tree"/src/*/packages.lock.json
    echo "building release $1 into $folder" >&2

    # They target an earlier .NET, and run on the present one.
    (cd "$tree" && DOTNET_TieredPGO=0 dotnet publish src/KvNode.Server --configuration Release --output program --nologo --verbosity quiet \
        -nodeReuse:false -maxCpuCount:1 -p:SharedCompilationId="${KVNODE_COMPILER:-$compiler}" -p:RestoreLockedMode=true -p:NuGetAudit=false -p:RollForward=Major \
        -p:IsAotCompatible=false -p:TreatWarningsAsErrors=false -p:RunAnalyzers=false -p:GenerateDocumentationFile=false -p:DebugType=none) >&2 9>&-
    mv "$tree/program" "$folder"
fi
echo "$folder/kvnode"
