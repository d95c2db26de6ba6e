#!/usr/bin/env bash
# Uses the package KvNode.Embedded as people do: in a new project outside the checkout, without the system's LMDB.
# A second project runs Orleans, Hangfire and OpenTelemetry on three nodes, through the death of the leader.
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

# The project has a cache of its own, because NuGet would keep an earlier build of this version.
make_project() { # name sdk sources packages...
    local name
    mkdir "$work/$1"
    cp "$root/$3"/*.cs "$root/global.json" "$work/$1"
    cat >"$work/$1/$1.csproj" <<END
<Project Sdk="$2">
  <PropertyGroup>
    <OutputType>Exe</OutputType>
    <TargetFramework>net11.0</TargetFramework>
    <ImplicitUsings>enable</ImplicitUsings>
    <Nullable>enable</Nullable>
    <NuGetAudit>false</NuGetAudit>
    <RestoreAdditionalProjectSources>$folder</RestoreAdditionalProjectSources>
    <RestorePackagesPath>$work/packages</RestorePackagesPath>
    <RestoreFallbackFolders>$(nuget_cache)</RestoreFallbackFolders>
  </PropertyGroup>
  <ItemGroup>
    <PackageReference Include="KvNode.Embedded" Version="$version" />
$(for name in "${@:4}"; do echo "    <PackageReference Include=\"$name\" Version=\"$(version_of "$name")\" />"; done)
  </ItemGroup>
</Project>
END
}

compile() { (cd "$work/$1" && dotnet_tool "${@:2}" --configuration Release -p:RunAnalyzers=false "${no_servers[@]}"); } # project arguments...

try_contents() {
    cmp "$package" "$installed"/*.nupkg || die 1 "the project got another package: remove kvnode.embedded from $(nuget_cache)"
    expect "the package's files" "KvNode.Embedded.dll KvNode.Embedded.xml" "$(cd "$installed/lib/net11.0" && echo *)"
    expect "the package's dependencies" "" "$(grep '<dependency ' "$installed"/*.nuspec)"
    expect_lmdb "the library for x86-64" "$installed/runtimes/linux-x64/native/libkvnode-lmdb.so"
    expect_lmdb "the library for arm64" "$installed/runtimes/linux-arm64/native/libkvnode-lmdb.so"
    expect_package_page "the library" "$installed" library.md
}

# The page is the only one in its directory, as in a package.
try_links() (
    # shellcheck source=/dev/null
    KVNODE_REPOSITORY_URL=https://example.org/kvnode/ source "$root/src/KvNode.Server/Packaging/release.sh"
    copy_package_page docs/library.md "$work/page"
    links=$(grep -oE '\]\([^)#][^)]*\)' "$work/page/docs/library.md") || die 1 "the library's page has lost its links"
    while read -r link; do
        path=${link#"](https://example.org/kvnode/blob/v$version/"}
        [[ $path != *..* && -e $root/${path%%[#)]*} ]] || die 1 "the library's page has the dead link $link"
    done <<<"$links"
)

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

    mkdir -p "$work/tmp"
    # Swedish has another minus sign.
    output=$(without_system_lmdb env TMPDIR="$work/tmp" LC_ALL=sv_SE.UTF-8 KVNODE_REQUIREPASS=secret timeout 600 "$1/host" "$work/$2" "$2") || die 1 "the host in $1 failed (see above)"
    expect "the host in $1" "count: -3 found: True long: 10000 own: Success libraries: libkvnode-lmdb.so liblmdb.so temporary: 1" "$(xargs <<<"$output")"
    expect "the temporary files of the host in $1" "" "$(ls -A "$work/tmp")"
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

try_frameworks() {
    local output
    make_project frameworks Microsoft.NET.Sdk.Web tests/library/frameworks Aspire.StackExchange.Redis Hangfire.{NetCore,Redis.StackExchange} \
        Microsoft.Orleans.{Server,Clustering.Redis,Persistence.Redis} OpenTelemetry.{Extensions.Hosting,Exporter.InMemory} StackExchange.Redis
    quietly compile frameworks build --output "$work/service" || die 1 "the service does not build (see above)"
    output=$(cd "$work/service" && timeout 1200 ./frameworks "$work/instances" 2>"$work/service.log") || {
        tail -n 200 "$work/service.log" >&2
        die 1 "the services failed (see above)"
    }
    expect "the services" "orleans: each grain has kept its state hangfire: 40 jobs cluster: Healthy aspire: Unhealthy opentelemetry: tolerance 0, commands True \
without a quorum: Unhealthy" "$(xargs <<<"$output")"
}

need_dotnet
need_command redis-cli redis-tools
export_dotnet_root
make_project host Microsoft.NET.Sdk tests/library LightningDB StackExchange.Redis
quietly compile host build --output "$work/built" || die 1 "the new project does not build (see above)"
try_contents
try_links
try_host "$work/built" before
single=(publish --use-current-runtime --self-contained -p:PublishSingleFile=true --output "$work/single")
quietly compile host "${single[@]}" || die 1 "the single file failed (see above)"
try_host "$work/single" after
[[ $(compile host "${single[@]}" --no-build -p:PublishTrimmed=true) == *"does not work with PublishTrimmed"* ]] || die 1 "a trimmed host is not refused"
try_program "$work/before"
try_frameworks
printf 'library: built, published and used\n'
