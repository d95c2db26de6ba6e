#!/usr/bin/env bash
# Checks that ./run.sh and ./test.sh work beyond the machine that wrote them: tests/systems.sh PART
#   later-sdk    the lock files fit an SDK of a later patch, which has other versions of its own packages
#   no-apt       without apt-get, the scripts name the packages of dnf, apk and pacman
#   oldest-sdk   the SDK of global.json, from conda-forge unless it is the one in use, builds the solution and runs the program
#   later-lmdb   the tests of Storage pass with conda-forge's LMDB. It needs the build of ./test.sh
set -euo pipefail

# shellcheck source=tests/tools.sh
source "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/tools.sh"
cd "$root"

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

lack() { # what
    [ "${KVNODE_REQUIRE_TOOLS:-}" != 1 ] || die 69 "$1 is missing"
    echo "skipped: $1 missing: ./test.sh all installs it if micromamba is there"
    exit
}

# No such version exists, so the restore fails as soon as a project refers to one of these packages.
try_later_sdk() {
    cat >"$work/later.targets" <<'END'
<Project>
  <ItemGroup>
    <KnownILLinkPack Update="@(KnownILLinkPack)" ILLinkPackVersion="11.0.999" />
    <KnownILCompilerPack Update="@(KnownILCompilerPack)" ILCompilerPackVersion="11.0.999" />
    <KnownAspNetCorePack Update="@(KnownAspNetCorePack)" AspNetCorePackVersion="11.0.999" />
  </ItemGroup>
</Project>
END
    dotnet_tool restore KvNode.sln --locked-mode "${no_servers[@]}" -p:NuGetAudit=false \
        -p:ArtifactsPath="$work/artifacts" -p:CustomAfterMicrosoftCommonTargets="$work/later.targets"
}

# without_apt commands...: what the scripts say on a machine that has no library, and only these further commands.
without_apt() (
    local name folder
    folder=$(mktemp -d -p "$work")
    for name in sed "$@"; do
        ln -s "$(type -P "$name")" "$folder"
    done
    # shellcheck disable=SC2317 # need_library calls it.
    has_library() { false; }
    (PATH=$folder at_once need_basic_packages) 2>&1 || echo "exit $?"
)

try_no_apt() {
    expect "the advice without apt-get" "build: this machine lacks liblmdb.so.0, liblua5.1.so.0, redis-cli, lz4, and has no apt-get. Install as root, then try again:
    dnf install lmdb-libs compat-lua-libs valkey lz4
    apk add lmdb lua5.1-libs valkey-cli lz4
    pacman -S lmdb lua51 valkey lz4
exit 69" "$(without_apt find flock openssl awk env true grep gcc)"
    without_apt >"$work/advice"
    ! grep 'what Debian calls' "$work/advice" || die 1 "other_names in build.sh lacks these packages"
}

try_oldest_sdk() {
    local version
    version=$(sed -n 's/.*"version": "\(.*\)".*/\1/p' global.json)
    [ "$(dotnet --version)" != "$version" ] || { echo "the SDK in use is the oldest one, $version" && return; }
    need_oracle OLDEST_DOTNET dotnet "$version" ../lib/dotnet/dotnet || lack "the .NET SDK $version"
    DOTNET_ROOT=$(dirname "$(readlink -f "$OLDEST_DOTNET")")
    export DOTNET_ROOT PATH=$DOTNET_ROOT:$PATH
    expect "the oldest SDK" "$version" "$(dotnet --version)"
    # The compiler process of ./test.sh belongs to the other SDK.
    [ -z "${KVNODE_COMPILER:-}" ] || share_compiler "$KVNODE_COMPILER-oldest"
    dotnet_tool build KvNode.sln --configuration Release "${without_lint[@]}" "${no_servers[@]}" -p:RestoreLockedMode=true \
        -p:WithNextProgram=false -p:ArtifactsPath="$root/artifacts/oldest-sdk"
    artifacts/oldest-sdk/bin/KvNode.Server/release/kvnode --version
}

# conda-forge has only the name liblmdb.so, as Arch has. An empty file hides the system's library: the dynamic linker gives up on a name there.
try_later_lmdb() {
    need_oracle LATER_LMDB lmdb 0.9.35 ../lib/liblmdb.so || lack "LMDB 0.9.35"
    touch "$work"/liblmdb.so.0{,.0.0}
    ln -s "$LATER_LMDB" "$work/liblmdb.so"
    # ./test.sh would count the whole step as skipped for the line of one skipped test.
    LD_LIBRARY_PATH=$work dotnet exec artifacts/bin/KvNode.Storage.Tests/release/KvNode.Storage.Tests.dll -noLogo -noColor </dev/null | grep -vF 'skipped: '
}

need_dotnet
case "$*" in
    later-sdk | no-apt | oldest-sdk | later-lmdb) "try_${1//-/_}" ;;
    *) die 64 "usage: tests/systems.sh later-sdk|no-apt|oldest-sdk|later-lmdb" ;;
esac
