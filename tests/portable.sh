#!/usr/bin/env bash
# Prepares the tests of the portable path in artifacts/portable. "./test.sh portable" runs them.
#   tests/portable.sh linux     liblmdb.so, and the script kvnode, which runs the program of ./build.sh on the portable path
#   tests/portable.sh wine      the program for Windows, Wine's prefix, and the script kvnode-wine, which runs it
#   tests/portable.sh library   after "wine": a new xunit project uses the package of ./build.sh library or release, under Wine
set -euo pipefail

# shellcheck source=tests/tools.sh
source "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/tools.sh"

portable=$root/artifacts/portable
wine=/usr/lib/wine/wine64
export WINEPREFIX=$portable/prefix WINEDEBUG=-all

version_of() { sed -n "s/.*Include=\"$1\" Version=\"\([^\"]*\)\".*/\1/p" "$root/Directory.Packages.props"; }

write_script() { install -m 755 /dev/stdin "$portable/$1"; } # name

# change_lmdb linux|wine source target
change_lmdb() { perl "$root/tests/portable/lmdb.pl" "$1" <"$2" >"$3.new" && mv "$3.new" "$3"; }

prepare_linux() {
    change_lmdb linux "$(nuget_cache)/lightningdb/$(version_of LightningDB)/runtimes/linux-x64/native/liblmdb.so" "$portable/liblmdb.so"
    write_script kvnode <<END
#!/usr/bin/env bash
# Peers need a secret on the portable path.
[[ "\$*" = *--cluster-secret* || "\$*" = *--tls-ca* ]] || export KVNODE_CLUSTER_SECRET=\${KVNODE_CLUSTER_SECRET-the secret of the tests}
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

    # Without these two libraries Wine downloads nothing.
    if [ ! -d "$WINEPREFIX" ]; then
        WINEDLLOVERRIDES='mscoree=;mshtml=' quietly "$wine" winecfg -v win10 || die 1 "Wine does not start (see above)"
        /usr/lib/wine/wineserver --wait
    fi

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

mkdir -p "$portable"
need_dotnet
case "$*" in
    linux) prepare_linux ;;
    wine) prepare_wine ;;
    *) die 64 "usage: tests/portable.sh linux|wine|library" ;;
esac
