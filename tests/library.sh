#!/usr/bin/env bash
# Uses the package KvNode.Embedded as people do: in a new project outside the checkout, without the system's LMDB.
#   tests/library.sh [FOLDER]   FOLDER has the package; the default is artifacts/release. KVNODE_BIN names another program than the one in there.
set -euo pipefail

# shellcheck source=tests/tools.sh
source "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/tools.sh"

folder=$(realpath "${1:-$root/artifacts/release}")
kvnode=$(realpath "${KVNODE_BIN:-$folder/kvnode}")
package=$(compgen -G "$folder/KvNode.Embedded.*.nupkg") || die 66 "$folder has no package: run ./build.sh release first"
version=$(basename "$package" .nupkg | cut -d . -f 3-)
work=$(mktemp -d)
installed=$work/packages/kvnode.embedded/$version
system_lmdb=$(realpath "$(gcc -print-file-name=liblmdb.so.0)")
nodes=()

finish() {
    kill -9 "${nodes[@]}" 2>/dev/null || true
    wait 2>/dev/null
    rm -rf --one-file-system "$work"
}
trap finish EXIT

version_of() { sed -n "s/.*Include=\"$1\" Version=\"\([^\"]*\)\".*/\1/p" "$root/Directory.Packages.props"; }

# The project has a cache of its own, because NuGet would keep an earlier build of this version.
make_project() {
    mkdir "$work/host"
    cp "$root/tests/library/Program.cs" "$root/global.json" "$work/host"
    cat >"$work/host/host.csproj" <<END
<Project Sdk="Microsoft.NET.Sdk">
  <PropertyGroup>
    <OutputType>Exe</OutputType>
    <TargetFramework>net10.0</TargetFramework>
    <ImplicitUsings>enable</ImplicitUsings>
    <Nullable>enable</Nullable>
    <NuGetAudit>false</NuGetAudit>
    <RestoreAdditionalProjectSources>$folder</RestoreAdditionalProjectSources>
    <RestorePackagesPath>$work/packages</RestorePackagesPath>
    <RestoreFallbackFolders>$(nuget_cache)</RestoreFallbackFolders>
  </PropertyGroup>
  <ItemGroup>
    <PackageReference Include="KvNode.Embedded" Version="$version" />
    <PackageReference Include="LightningDB" Version="$(version_of LightningDB)" />
    <PackageReference Include="StackExchange.Redis" Version="$(version_of StackExchange.Redis)" />
  </ItemGroup>
</Project>
END
}

compile() { (cd "$work/host" && dotnet_tool "$@" --configuration Release -p:RunAnalyzers=false "${no_servers[@]}"); }

try_contents() {
    local part
    cmp "$package" "$installed"/*.nupkg || die 1 "the project got another package: remove kvnode.embedded from $(nuget_cache)"
    expect "the package's files" "KvNode.Embedded.dll KvNode.Embedded.xml" "$(cd "$installed/lib/net10.0" && echo *)"
    expect "the package's dependencies" "" "$(grep '<dependency ' "$installed"/*.nuspec)"
    expect_lmdb "the library for x86-64" "$installed/runtimes/linux-x64/native/libkvnode-lmdb.so"
    expect_lmdb "the library for arm64" "$installed/runtimes/linux-arm64/native/libkvnode-lmdb.so"
    for part in liblmdb0 $(packages_of_program); do
        grep -q "^==== $part" "$installed/LICENSE.txt" || die 1 "the library lacks the license of $part"
    done
}

# Only root can hide the file. For other users, the host's list of its libraries shows the same.
without_system_lmdb() {
    if unshare --mount true 2>/dev/null; then
        # shellcheck disable=SC2016
        unshare --mount sh -c 'mount --bind /dev/null "$0" && exec "$@"' "$system_lmdb" "$@"
    else
        "$@"
    fi
}

try_host() { # directory order
    local library output
    # LightningDB's own LMDB needs a newer glibc than that of Debian 12. A copy of the system's then stands in.
    while read -r library; do
        [[ $(ldd "$library" 2>&1) != *"not found"* ]] || cp --remove-destination "$system_lmdb" "$library"
    done < <(find "$1" -name liblmdb.so)

    # Swedish has another minus sign.
    output=$(without_system_lmdb env LC_ALL=sv_SE.UTF-8 KVNODE_REQUIREPASS=secret timeout 600 "$1/host" "$work/$2" "$2") || die 1 "the host in $1 failed (see above)"
    expect "the host in $1" "count: -3 found: True long: 10000 own: Success libraries: libkvnode-lmdb.so liblmdb.so" "$(xargs <<<"$output")"
}

# All three members get other ports, so two are told that of the first.
try_program() { # directory
    local name tries join=() port=$((32000 + RANDOM % 765))
    for name in a b c; do
        "$kvnode" --data "$1/$name" --addr "127.0.0.1:$((port + ${#nodes[@]}))" "${join[@]}" 2>>"$work/log" &
        nodes+=($!)
        join=(--join "127.0.0.1:$port")
    done
    for ((tries = 0; tries < 60; tries++)); do
        [ "$(redis-cli -p "$port" get count 2>&1)" != -3 ] || return 0
        sleep 1
    done
    cat "$work/log" >&2
    die 1 "the program does not serve the library's data"
}

need_dotnet
need_command redis-cli redis-tools
export_dotnet_root
make_project
quietly compile build --output "$work/built" || die 1 "the new project does not build (see above)"
try_contents
try_host "$work/built" before
single=(publish --use-current-runtime --self-contained -p:PublishSingleFile=true --output "$work/single")
quietly compile "${single[@]}" || die 1 "the single file failed (see above)"
try_host "$work/single" after
[[ $(compile "${single[@]}" --no-build -p:PublishTrimmed=true) == *"does not work with PublishTrimmed"* ]] || die 1 "a trimmed host is not refused"
try_program "$work/before"
printf 'library: built, published and used\n'
