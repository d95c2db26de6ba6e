#!/usr/bin/env bash
# Installs what ./build.sh release made, as people do: the .deb in a Debian without .NET, the tarball, and the .NET tool.
# The .deb takes root.
set -euo pipefail

# shellcheck source=tests/tools.sh
source "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/tools.sh"

# Above the ports of the tests that run at the same time, and below the kernel's ephemeral ports.
port=$((32000 + RANDOM % 768))
work=$(mktemp -d)
debian=$work/debian
node=

finish() {
    [ -z "$node" ] || kill -9 "$node" 2>/dev/null || true
    rm -rf --one-file-system "$work"
}
trap finish EXIT

skip() {
    printf 'packages: skipped: %s\n' "$1"
    exit 0
}

expect_no_dead_link() { # package directory
    local page target dead=
    [ -s "$2/README.md" ] || die 1 "$1 has no README"
    while IFS=: read -r page target; do
        target=${target:2:-1}
        [ -e "$2/$(dirname "$page")/${target%%#*}" ] || dead+=" $page: $target"
    done < <(cd "$2" && grep -roE --include='*.md' '\]\([^): ]+\)' .)
    expect "dead links in $1" "" "$dead"
}

# A link to a page that a package lacks becomes plain text, so it is not dead.
expect_manual() { # package directory
    expect "the manual in $1" "$(cd "$root" && find docs -type f | sort)" "$(cd "$2" && find docs -type f -size +0 | sort)"
}

# The .deb refers to Debian's copy of the Apache license.
expect_licenses() { # package file [what stands for the Apache license]
    local part text
    for part in liblmdb-dev libssl-dev Microsoft.NETCore.App Microsoft.AspNetCore.App $(packages_of_program); do
        grep -q "^==== $part" "$2" || die 1 "$1 lacks the license of $part"
    done
    for text in 'The OpenLDAP Public License' "${3:-END OF TERMS AND CONDITIONS}" 'Copyright (c) .NET Foundation'; do
        grep -qF "$text" "$2" || die 1 "the licenses of $1 lack '$text'"
    done
}

expect_manual_page() { # package file
    local name
    expect "the formatter's warnings for the manual page of $1" "" "$(LC_ALL=C.UTF-8 MANWIDTH=80 man --warnings --local-file "$2" 2>&1 >"$work/page")"
    for name in $("$root/artifacts/release/kvnode" --list-names); do
        grep -qE -e "^ +$name( |$)" "$work/page" || die 1 "the manual page of $1 lacks $name"
    done
}

# tar lists a link with the size 0.
expect_program_once() { # package, and its tar file on standard input
    local bytes
    bytes=$(stat --format=%s "$root/artifacts/release/kvnode")
    expect "the copies of the program in $1" 1 "$(tar --list --verbose | awk -v bytes="$bytes" '$3 == bytes' | wc -l)"
}

# This needs no root.
inspect_deb() { # file
    dpkg-deb --fsys-tarfile "$1" | expect_program_once "the .deb"
    dpkg-deb --raw-extract "$1" "$work/deb"
    expect "the files with a checksum in the .deb" "$(cd "$work/deb" && find usr -type f | LC_ALL=C sort)" "$(cut -c 35- "$work/deb/DEBIAN/md5sums")"
    (cd "$work/deb" && md5sum --check --quiet DEBIAN/md5sums) || die 1 "the .deb has a wrong checksum (see above)"
    rm -r "$work/deb"
    quietly lintian --allow-root --no-cfg --fail-on error,warning "$1" || die 1 "lintian objects to the .deb (see above)"
}

inside() { chroot "$debian" env -u TMPDIR PATH=/usr/sbin:/usr/bin:/sbin:/bin LC_ALL=C "$@"; }

redis() { redis-cli -p "$port" "$@"; }

# Runs the service's command as its unit does: the same user, variables and settings.
# shellcheck disable=SC2016 # The inner shell expands these variables.
start_node() {
    env -u TMPDIR chroot "$debian" /bin/sh -c \
        'cd /var/lib/kvnode && set -a && KVNODE_DATA=$PWD && . /etc/default/kvnode && KVNODE_ADDR=127.0.0.1:$1 &&
        exec setpriv --reuid=kvnode --regid=kvnode --clear-groups kvnode' \
        sh "$port" 2>"$work/log" &
    node=$!
    await_node
}

await_node() {
    local tries
    for ((tries = 0; tries < 600; tries++)); do
        [ "$(redis ping 2>/dev/null)" != PONG ] || return 0
        kill -0 "$node" 2>/dev/null || break
        sleep 0.1
    done
    cat "$work/log" >&2
    die 1 "the installed node does not answer"
}

stop_node() {
    local code=0
    kill "$node"
    wait "$node" || code=$?
    node=
    expect "exit code" 0 "$code"
}

# A stand-in for systemctl notes the calls. Without the reload, the new program would start under the filter of the old unit.
upgrade_under_systemd() {
    mkdir -p "$debian/run/systemd/system"
    cat >"$debian/usr/sbin/systemctl" <<'END'
#!/bin/sh
echo "$*" >>/tmp/systemctl
case "$*" in
    *is-enabled*) echo enabled ;;
    *list-units*) echo kvnode@a.service loaded active running ;;
esac
END
    chmod +x "$debian/usr/sbin/systemctl"
    quietly inside dpkg --install /tmp/kvnode.deb || die 1 "the upgrade failed (see above)"
    expect "the calls of systemctl in an upgrade" "daemon-reload restart" \
        "$(grep -ow 'daemon-reload\|restart\|start\|stop' "$debian/tmp/systemctl" | uniq | xargs)"
    expect "the restarted units" "kvnode.service kvnode@a.service" "$(sed -n 's/.*restart //p' "$debian/tmp/systemctl" | xargs)"
    rm -r "$debian/run/systemd" "$debian/usr/sbin/systemctl"
}

try_deb() {
    local package=$1
    cp "$package" "$debian/tmp/kvnode.deb"
    expect ".NET in the new Debian" "" "$(inside sh -c 'command -v dotnet')"
    quietly inside dpkg --install /tmp/kvnode.deb || die 1 "dpkg --install failed (see above)"
    expect "owner of the data" "kvnode:kvnode 750" "$(inside stat -c '%U:%G %a' /var/lib/kvnode)"
    expect "rights of the settings, which hold the password" "root:root 640" "$(inside stat -c '%U:%G %a' /etc/default/kvnode)"
    expect "the service" enabled "$(systemctl --root="$debian" is-enabled kvnode)"
    expect "the completions" 3 \
        "$(grep -l -e --complete "$debian"/usr/share/{bash-completion/completions/kvnode,zsh/vendor-completions/_kvnode,fish/vendor_completions.d/kvnode.fish} | wc -l)"
    expect_manual "the .deb" "$debian/usr/share/doc/kvnode"
    expect_no_dead_link "the .deb" "$debian/usr/share/doc/kvnode"
    expect_lmdb "the .deb" "$debian/usr/bin/kvnode"
    expect_licenses "the .deb" "$debian/usr/share/doc/kvnode/copyright" 'The terms are in /usr/share/common-licenses/Apache-2.0'
    expect_manual_page "the .deb" "$debian/usr/share/man/man1/kvnode.1.gz"
    expect "the chart" "" "$(diff -r "$root/deploy/chart" "$debian/usr/share/doc/kvnode/deploy/chart" 2>&1)"
    expect "the context of the image" "build: /usr/lib/kvnode/image" "$(grep -o 'build: .*' "$debian/usr/share/doc/kvnode/deploy/compose.yaml")"
    expect "the files of that context" "" "$(diff -r "$root/artifacts/release/image" "$debian/usr/lib/kvnode/image" 2>&1)"
    start_node
    expect "SET" OK "$(redis set city Berlin)"
    stop_node

    # An upgrade keeps settings and data; so does a removal.
    echo "KVNODE_LOG_LEVEL=debug" >>"$debian/etc/default/kvnode"
    upgrade_under_systemd
    expect "settings after an upgrade" KVNODE_LOG_LEVEL=debug "$(tail -n 1 "$debian/etc/default/kvnode")"
    start_node
    expect "GET after an upgrade" Berlin "$(redis get city)"
    stop_node
    verify_unit
    quietly inside dpkg --purge kvnode || die 1 "dpkg --purge failed (see above)"
    expect "the data after a purge" kept "$(inside sh -c '[ -s /var/lib/kvnode/lmdb/data.mdb ] && echo kept')"
}

# The unit beside the program and systemd's own units, which a Debian this small does not have.
verify_unit() {
    cp --no-clobber /usr/lib/systemd/system/*.{target,slice,mount,socket} "$debian/usr/lib/systemd/system"
    expect "systemd-analyze verify" "" "$(systemd-analyze verify --man=no --root="$debian" kvnode.service kvnode@a.service 2>&1)"
    quietly systemd-analyze security --offline=yes --threshold=20 --no-pager --root="$debian" kvnode.service ||
        die 1 "the unit is more open than it was (see above)"
}

try_tool() {
    quietly dotnet tool install kvnode --tool-path "$work/tool" --source "$root/artifacts/release" ||
        die 1 "dotnet tool install failed (see above)"
    export_dotnet_root
    expect "the tool's version" "$("$root/artifacts/release/kvnode" --version)" "$("$work/tool/kvnode" --version)"
    expect_no_dead_link "the .NET tool" "$work"/tool/.store/kvnode/*/kvnode/*
    try_lmdb_of_tool "$(realpath "$work"/tool/.store/kvnode/*/kvnode/*)"
}

try_lmdb_of_tool() { # directory
    local folder own=x64
    [ "$(uname -m)" != aarch64 ] || own=arm64
    folder=$(echo "$1"/tools/*/any)
    expect "the tool's native files" "$(echo lmdb/{arm64/liblmdb.so.0,osx-{arm64,x64}/lmdb.dylib,win-{arm64,x64}/lmdb.dll,x64/liblmdb.so.0})" "$(find "$folder" -type f -name '*lmdb*' -printf '%P\n' | sort | xargs)"
    expect_lmdb "the .NET tool for x86-64" "$folder/lmdb/x64/liblmdb.so.0"
    expect_lmdb "the .NET tool for arm64" "$folder/lmdb/arm64/liblmdb.so.0"
    expect_package_page "the .NET tool" "$1" README.md

    # LightningDB by itself would load this file.
    cp "$folder/lmdb/$own/liblmdb.so.0" "$folder/liblmdb.so"
    "$work/tool/kvnode" --data "$work/data" --addr "127.0.0.1:$port" 2>"$work/log" &
    node=$!
    await_node
    expect "the LMDB that the tool has loaded" "$folder/lmdb/$own/liblmdb.so.0" "$(grep -o '/.*liblmdb.*' "/proc/$node/maps" | sort -u)"
    expect "SET" OK "$(redis set city Berlin)"
    stop_node
    quietly "$root/artifacts/release/kvnode" check "$work/data" || die 1 "the native program cannot read the tool's store (see above)"
}

# The top of the tarball gives an image the same files as artifacts/release/image does.
expect_context() { # directory
    local file
    expect "the context of the tarball's Compose file" "build: .." "$(grep -o 'build: .*' "$1/deploy/compose.yaml")"
    expect "the scripts of the tarball's image" 'COPY deploy/*.sh deploy/*.conf /usr/lib/kvnode/' "$(grep -F '*.sh' "$1/Dockerfile")"
    for file in "$root"/artifacts/release/image/*.{sh,conf}; do
        cmp "$file" "$1/deploy/${file##*/}" || die 1 "the tarball's image would have another ${file##*/}"
        expect "the mode of ${file##*/} in the tarball" "$(stat --format=%a "$file")" "$(stat --format=%a "$1/deploy/${file##*/}")"
    done
}

try_tarball() {
    local archive
    archive=$(compgen -G "$root/artifacts/release/kvnode-*.tar.gz")
    gzip --decompress <"$archive" | expect_program_once "the tarball"
    tar --extract --file "$archive" --to-stdout "$(basename "$archive" .tar.gz)/kvnode" | cmp - "$root/artifacts/release/kvnode" ||
        die 1 "the tarball's program cannot be extracted alone"
    expect "the links in the tarball" "" "$(tar --list --verbose --file "$archive" | grep -v '^[-d]')"
    (cd "$work" && tar --extract --file "$archive" --one-top-level=tarball --strip-components=1) || die 1 "the tarball cannot be extracted under another name"
    expect_context "$work/tarball"
    expect_manual_page "the tarball" "$(env -u MANPATH PATH="$work/tarball:$PATH" man --where kvnode)"
    expect "the tarball's version" "$("$root/artifacts/release/kvnode" --version)" "$("$work/tarball/kvnode" --version)"
    expect_manual "the tarball" "$work/tarball"
    expect_no_dead_link "the tarball" "$work/tarball"
    expect_lmdb "the tarball" "$work/tarball/kvnode"
    expect_licenses "the tarball" "$work/tarball/LICENSE"
    expect_licenses "the context of the image" "$root/artifacts/release/image/LICENSE"
    expect_openssl "$work/tarball/kvnode"
}

expect_openssl() { # program
    local version
    version=$(grep -aoE 'OpenSSL [0-9]+\.[0-9]+\.[0-9]+ [0-9]' "$(gcc -print-file-name=libcrypto.a)" | cut -d ' ' -f 2 | sort -u)
    "$1" --data "$work/openssl" --addr "127.0.0.1:$port" 2>"$work/log" &
    node=$!
    await_node
    expect "OpenSSL in INFO" "openssl_version:$version" "$(redis info server | grep -o 'openssl_version:[0-9.]*')"
    stop_node
    expect "OpenSSL in the log" 1 "$(grep -cF "OpenSSL $version " "$work/log")"
}

# The compiler is a stand-in. As MSBuild does, it links only if the program is missing.
# shellcheck disable=SC1091,SC2154,SC2317 # The copy of release.sh sets these variables, and calls these functions.
try_update_of_openssl() (
    local built=$root
    mkdir "$work/sources"
    cp -r "$root"/{src,docs,deploy,*.md,*.props,LICENSE,global.json,.editorconfig,build.sh} "$work/sources"
    source "$work/sources/src/KvNode.Server/Packaging/release.sh"
    [ -f "$built${linked_program#"$root"}" ] || die 1 "the compiler has not left its program where release.sh deletes it"
    gcc() { echo "$work/${1#*=}"; }
    need_tools() { mkdir -p "$native" "$release"; }
    dotnet_tool() { [ -f "$linked_program" ] || install -D "$work/libcrypto.a" "$linked_program"; }
    make_release() { make_program 2>/dev/null && cat "$linked_program" >>"$work/releases"; }
    for version in old old new; do
        echo "$version" >"$work/libcrypto.a"
        touch --date=2020-01-01 "$work/libcrypto.a"
        main release
    done
    expect "the releases around an update of OpenSSL" "old new" "$(xargs <"$work/releases")"
)

[ -x "$root/artifacts/release/kvnode" ] || die 66 "there is no artifacts/release: run ./build.sh release first"
need_dotnet
need_command redis-cli redis-tools
need_package_checkers
inspect_deb "$root"/artifacts/release/kvnode_*.deb
try_tool
try_tarball
try_update_of_openssl
[ "$(id -u)" = 0 ] || skip "only root can make a Debian to try the .deb in"
unpack_debian "$debian" || skip "debootstrap cannot make a Debian here (see above)"
need_command systemd-analyze systemd
try_deb "$root"/artifacts/release/kvnode_*.deb
printf 'packages: installed, used, upgraded and removed\n'
