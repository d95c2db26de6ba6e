#!/usr/bin/env bash
# Prints the licenses of all parts of the program. It fails for a part whose license it does not know.
#   licenses.sh FILE         for the native program: FILE has the arguments of its compiler, which name each assembly
#   licenses.sh FILE CACHE   for the NuGet packages: FILE is the program's deps.json, and CACHE is NuGet's folder of packages
# For a cross-build, KVNODE_ARM64_LIBRARIES has Debian's packages and their files, in place of the machine's.
set -euo pipefail

own=$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/../../../LICENSE
apache=/usr/share/common-licenses/Apache-2.0
declare -A printed

fail() {
    echo "licenses: $1" >&2
    exit 1
}

begin() { # name version
    part=$1
    printf '\n\n==== %s %s ====\n\n' "$1" "$2"
}

# Several parts have the same long texts.
text() { # file
    local sum
    sum=$(sha256sum <"$1")
    if [ -n "${printed[$sum]:-}" ]; then
        printf '\n%s: the same text as for %s above.\n' "${1##*/}" "${printed[$sum]}"
    else
        printed[$sum]=$part
        echo
        cat "$1"
    fi
}

debian_package() { # name
    local version
    if [ -n "${KVNODE_ARM64_LIBRARIES:-}" ]; then
        version=$(dpkg-deb --field "$KVNODE_ARM64_LIBRARIES/$1"_*.deb Version)
    else
        version=$(dpkg-query --show --showformat='${Version}' "$1:$(dpkg --print-architecture)")
    fi
    begin "$1" "$version"
    text "${KVNODE_ARM64_LIBRARIES:-}/usr/share/doc/$1/copyright"
}

field() { sed -n "s|.*<$2\( [^>]*\)\?>\(.*\)</$2>.*|\2|p" "$1"/*.nuspec; }

nuget_package() { # folder
    local file
    begin "$(field "$1" id)" "${1##*/}"
    echo "Copyright: $(field "$1" copyright | grep . || field "$1" authors)"
    if [ -z "$(find "$1" -maxdepth 1 -iname 'license*')" ]; then
        case $part:$(field "$1" license) in
            # The packages of K4os only link to their license.
            *:MIT | K4os.*:) printf '\nMIT License\n\n' && sed -n '/^Permission/,$p' "$own" ;;
            *:Apache-2.0) text "$apache" ;;
            *) fail "$part has no license file, and this script lacks its text" ;;
        esac
    fi
    while read -r file; do
        text "$file"
    done < <(find "$1" -maxdepth 1 \( -iname 'license*' -o -iname '*notice*' \) | LC_ALL=C sort)
}

cat "$own"
if [ $# = 1 ]; then
    # An assembly of a package is in FOLDER/lib/FRAMEWORK, or in FOLDER/runtimes/SYSTEM/lib/FRAMEWORK.
    folders=$(sed -nE 's|/runtimes/[^/]+/lib/|/lib/|; s|^-r:(.*)/lib/net[^/]+/[^/]+$|\1|p' "$1" | LC_ALL=C sort -u)
    debian_package liblmdb-dev
    debian_package libssl-dev
    text "$apache"
else
    folders=$(awk -F '"' -v cache="$2" '$2 == "path" { print cache "/" $4 }' "$1")
    debian_package liblmdb0
fi
[ -n "$folders" ] || fail "$1 names no package"
while read -r folder; do
    nuget_package "$folder"
done <<<"$folders"
