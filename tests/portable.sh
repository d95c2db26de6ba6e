#!/usr/bin/env bash
# Prepares the tests of the portable path in artifacts/portable. "./test.sh portable" runs them.
#   tests/portable.sh linux                 liblmdb.so, and the script kvnode, which runs the program of ./build.sh on the portable path
#   tests/portable.sh wine                  the program for Windows, and the script kvnode-wine, which runs it
#   tests/portable.sh library [FOLDER]      after "wine": a new xunit project uses the package of ./build.sh library under Wine
#   tests/portable.sh isolated COMMAND...   runs a command that uses Wine in a network of its own
set -euo pipefail

# shellcheck source=tests/tools.sh
source "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/tools.sh"

portable=$root/artifacts/portable
wine=/usr/lib/wine/wine64
wine_server=/usr/lib/wine/wineserver

# A prefix has a link to the root directory, which tools that walk the checkout would follow.
export WINEPREFIX=${XDG_CACHE_HOME:-$HOME/.cache}/kvnode/wine WINEDEBUG=-all

write_script() { install -m 755 /dev/stdin "$portable/$1"; } # name

# change_lmdb linux|wine source target
change_lmdb() { perl "$root/tests/portable/lmdb.pl" "$1" <"$2" >"$3.new" && mv "$3.new" "$3"; }

prepare_linux() {
    change_lmdb linux "$(nuget_cache)/lightningdb/$(version_of LightningDB)/runtimes/linux-x64/native/liblmdb.so" "$portable/liblmdb.so"
    write_script kvnode <<END
#!/usr/bin/env bash
# Peers need a secret on the portable path.
[[ "\$*" = *--cluster-secret* || "\$*" = *--tls-ca* ]] || export KVNODE_CLUSTER_SECRET=\${KVNODE_CLUSTER_SECRET-the secret of the tests}
[ -n "\${KVNODE_CLUSTER_SECRET:-}" ] || unset KVNODE_CLUSTER_SECRET
KVNODE_PORTABLE_LMDB="$portable/liblmdb.so" exec "$program" "\$@"
END
}

publish_for_windows() { # project directory option...
    quietly dotnet_tool publish "$1" --configuration Release --output "$2" "${without_lint[@]}" "${no_servers[@]}" "${@:3}" ||
        die 1 "$1 does not build for Windows (see above)"
}

prepare_wine() {
    [ -x "$wine" ] || install_packages Wine wine wine64
    rm -rf "$portable/windows"
    publish_for_windows "$root/src/KvNode.Server" "$portable/windows" -p:ReleaseKind=windows
    change_lmdb wine "$portable/windows/lmdb/win-x64/lmdb.dll" "$portable/windows/lmdb/win-x64/lmdb.dll"

    mkdir -p "$WINEPREFIX"

    # On drive Z: a program would see /proc. .NET dies under Wine if it maps its code twice.
    write_script wine <<END
#!/usr/bin/env bash
export WINEPREFIX="$WINEPREFIX" WINEDEBUG=-all WINEDLLOVERRIDES='mshtml=' DOTNET_EnableWriteXorExecute=0
unset DOTNET_ROOT
cd "\$WINEPREFIX/drive_c" && exec "$wine" "\${@/#\//Z:/}"
END
    write_script kvnode-wine <<END
#!/usr/bin/env bash
export KVNODE_CLUSTER_SECRET=\${KVNODE_CLUSTER_SECRET-the secret of the tests}
exec "$portable/wine" "$portable/windows/kvnode.exe" "\$@"
END
}

# The project has a cache of its own, because NuGet would keep an earlier build of this version.
try_library() { # the folder of the package
    local package
    package=$(compgen -G "$1/KvNode.Embedded.*.nupkg") || die 66 "$1 has no package: run ./build.sh library first"
    work=$(mktemp -d)
    trap 'rm -rf --one-file-system "$work"' EXIT
    install -D -m 644 --target-directory "$work/project" "$root/tests/KvNode.AnySystem.Tests/LibraryTests.cs" "$root/global.json"
    cat >"$work/project/tests.csproj" <<END
<Project Sdk="Microsoft.NET.Sdk">
  <PropertyGroup>
    <OutputType>Exe</OutputType>
    <TargetFramework>net11.0</TargetFramework>
    <ImplicitUsings>enable</ImplicitUsings>
    <Nullable>enable</Nullable>
    <NuGetAudit>false</NuGetAudit>
    <InvariantGlobalization>true</InvariantGlobalization>
    <RestoreAdditionalProjectSources>$1</RestoreAdditionalProjectSources>
    <RestorePackagesPath>$work/packages</RestorePackagesPath>
    <RestoreFallbackFolders>$(nuget_cache)</RestoreFallbackFolders>
  </PropertyGroup>
  <ItemGroup>
    <PackageReference Include="KvNode.Embedded" Version="$(basename "$package" .nupkg | cut -d . -f 3-)" />
    <PackageReference Include="StackExchange.Redis" Version="$(version_of StackExchange.Redis)" />
    <PackageReference Include="xunit.v3.mtp-off" Version="$(version_of xunit.v3.mtp-off)" />
    <!-- Without it, xunit hangs under Wine. -->
    <RuntimeHostConfigurationOption Include="Switch.System.Reflection.ForceEmitInvoke" Value="true" />
  </ItemGroup>
</Project>
END
    (cd "$work/project" && publish_for_windows . "$work/windows" --runtime win-x64 --self-contained)
    change_lmdb wine "$work/windows/kvnode-lmdb.dll" "$work/windows/kvnode-lmdb.dll"
    isolated timeout 300 "$portable/wine" "$work/windows/tests.exe" -noColor | tee "$work/log"
    grep -q 'Total: [1-9][0-9]*, Errors: 0, Failed: 0, Skipped: 0' "$work/log"
}

# Wine may reach no other machine, so it gets a network of its own. Its server starts first: a node that started it would share its output with it,
# and a test would wait for the end of that output.
with_wine_server() { # command...
    ip link set lo up
    trap '"$wine_server" --kill; "$wine_server" --wait' EXIT
    "$wine_server" --persistent >/dev/null 2>&1
    # Without these two libraries a new prefix downloads nothing.
    WINEDLLOVERRIDES='mscoree=;mshtml=' "$wine" winecfg -v win10 >/dev/null 2>&1 </dev/null || die 1 "Wine does not start"
    "$@"
}

isolated() { unshare --net "$root/tests/portable.sh" with-wine-server "$@"; } # command...

mkdir -p "$portable"
need_dotnet
case ${1:-} in
    linux) prepare_linux ;;
    wine) prepare_wine ;;
    library) try_library "$(realpath "${2:-$root/artifacts/library}")" ;;
    isolated) isolated "${@:2}" ;;
    with-wine-server) with_wine_server "${@:2}" ;;
    *) die 64 "usage: tests/portable.sh linux|wine|library [FOLDER]|isolated COMMAND..." ;;
esac
