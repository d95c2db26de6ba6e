#!/usr/bin/env bash
# Installs what the tests need beside the .NET SDK. The test scripts source this file for its functions and those of build.sh.
set -euo pipefail

# shellcheck source=build.sh
source "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/../build.sh"
tools=$root/artifacts/tools

test_projects() { (cd "$root" && grep -l '<IsTestProject>true' tests/*/*.csproj); }

# need_oracle variable package version [program [pins...]]: unless the variable names a server, it gets conda-forge's, installed once for all checkouts.
need_oracle() {
    local folder=${XDG_CACHE_HOME:-$HOME/.cache}/kvnode/$2-$3
    [ -z "${!1:-}" ] || return 0
    if [ ! -f "$folder.installed" ]; then
        command -v micromamba >/dev/null && mkdir -p "$(dirname "$folder")" || return
        (
            flock 9
            [ ! -f "$folder.installed" ] || exit 0
            say "$2 $3 is missing: installing it in $folder"
            rm -rf "$folder"
            quietly micromamba create -y -p "$folder" --override-channels -c conda-forge "$2=$3" "${@:5}" && touch "$folder.installed"
        ) 9>"$folder.lock" || return
    fi
    export "$1=$folder/bin/${4:-$2}"
}

# Unless GARNET names a server, it gets Microsoft's .NET tool, installed once for all checkouts. Only the benchmarks use it.
need_garnet() { # version
    local folder=${XDG_CACHE_HOME:-$HOME/.cache}/kvnode/garnet-server-$1
    [ -z "${GARNET:-}" ] || return 0
    [ -x "$folder/garnet-server" ] || (mkdir -p "$folder" && cd "$folder" && quietly dotnet tool install garnet-server --version "$1" --tool-path .) || return
    export GARNET=$folder/garnet-server
}

need_helm() { need_oracle HELM kubernetes-helm 4.2 helm; }

# For the tests of deploy/. Without these they fail in continuous integration, and are skipped elsewhere.
need_container_tools() {
    need_helm || true
    need_oracle COMPOSE docker-compose 5.5 || true
    need_oracle ETCD etcd 3.4 || true
    need_oracle KUBE_APISERVER kubernetes-server 1.34 kube-apiserver || true
}

# The npm packages need Node.js 26, and Debian 12 has 18. Only node and npm of conda-forge's come onto the PATH.
need_node() {
    local links=$tools/nodejs
    command -v npm >/dev/null && printf 'v26\n%s\n' "$(node --version)" | sort --version-sort --check=quiet && return 0
    need_oracle NODEJS nodejs 26 node || return
    mkdir -p "$links"
    ln -sf "$(dirname "$NODEJS")"/{node,npm} "$links"
    export PATH=$links:$PATH
}

# The libraries of tests/KvNode.Clients.Tests, in artifacts/clients. Call need_node first.
need_npm_packages() {
    local scripts=$root/tests/KvNode.Clients.Tests/scripts target=$root/artifacts/clients
    mkdir -p "$target"
    if ! cmp -s "$scripts/package-lock.json" "$target/node_modules/complete"; then
        cp "$scripts/package.json" "$scripts/package-lock.json" "$target"
        # redis-memory-server would download and compile Redis.
        REDISMS_DISABLE_POSTINSTALL=1 quietly npm ci --prefix "$target" --no-audit --no-fund || die 69 "npm could not install the libraries (see above)"
        cp "$scripts/package-lock.json" "$target/node_modules/complete"
    fi
}

# Without these their tests fail in continuous integration, and are skipped elsewhere.
need_client_interpreters() {
    need_node || true
    # Debian lacks these libraries, so each gets a Python of its own.
    need_oracle REDISVL_PYTHON redisvl 0.16.0 python || true
    need_oracle ARQ_PYTHON arq 0.26.1 python 'python<3.14' || true
    need_oracle DJANGO_PYTHON django 5.2 python redis-py || true
    # This version fails with the newest Python and Pydantic.
    need_oracle REDIS_OM_PYTHON redis-om 0.3.5 python 'python<3.14' 'pydantic<2.10' || true
}

# A test compares our native constants with the C headers of the processor that this machine does not have.
need_headers() {
    local other=arm64 folder=/usr/aarch64-linux-gnu/include
    [ "$(uname -m)" != aarch64 ] || other=amd64 folder=/usr/x86_64-linux-gnu/include
    [ -f $folder/fcntl.h ] || install_packages "the C library of $other" linux-libc-dev-$other-cross libc6-dev-$other-cross
}

# with_confined_program command...: each program that its tests start runs as tests/confine.sh says. It fails if a call was refused.
with_confined_program() {
    local folder code=0
    folder=$(mktemp -d)
    chmod 755 "$folder"
    "$root/tests/confine.sh" --share "$folder" --record "$folder/refused" --write "$folder/kvnode" /usr/bin/kvnode &&
        TMPDIR=$folder KVNODE_BIN=$folder/kvnode KVNODE_UNCONFINED_BIN=$root/artifacts/release/kvnode "$@" || code=$?
    if [ -s "$folder/refused" ]; then
        cut -d ' ' -f 1-3 "$folder/refused" | sort | uniq -c
        code=1
    fi
    rm -rf --one-file-system "$folder"
    return "$code"
}

# unpack_debian directory [arm64]: a minimal Debian 12. debootstrap takes root and a minute, so all checkouts share its result for a month.
# The one for arm64 is made within tests/emulator.sh. Its /dev is empty, because a user namespace cannot make device files.
unpack_debian() (
    local archive=${XDG_CACHE_HOME:-$HOME/.cache}/kvnode/debian-12${2:+-$2}.tar debootstrap=(debootstrap) excluded=(--exclude='*.deb')
    if [ -n "${2:-}" ]; then
        debootstrap=(container=lxc unshare --mount debootstrap --arch="$2")
        excluded+=(--exclude='./dev/*')
    fi
    mkdir -p "$1" "$(dirname "$archive")"
    exec 9>"$archive.lock"
    flock 9
    if [ -n "$(find "$archive" -mtime -30 2>/dev/null)" ]; then
        tar --extract --numeric-owner --file "$archive" --directory "$1"
    else
        need_command debootstrap debootstrap
        quietly env -u TMPDIR "${debootstrap[@]}" --variant=minbase bookworm "$1" &&
            tar --create --numeric-owner "${excluded[@]}" --file "$archive.new" --directory "$1" . &&
            mv "$archive.new" "$archive"
    fi
)

expect() { # what expected found
    [ "$2" = "$3" ] || die 1 "$1: '$3' instead of '$2'"
}

expect_lmdb() { # package file
    expect "LMDB in $1" "LMDB 0.9.24" "$(grep -aoE 'LMDB [0-9]+\.[0-9]+\.[0-9]+' "$2" | sort -u)"
}

# The lock file also has the projects, and the tools of the build.
version_of() { sed -n "s/.*Include=\"$1\" Version=\"\([^\"]*\)\".*/\1/p" "$root/Directory.Packages.props"; }

packages_of_program() { sed -n 's/^      "\([A-Z].*\)": {/\1/p' "$root/src/KvNode.Server/packages.lock.json" | grep -v Analyzer; }

# The site of a NuGet package shows its icon, its licenses and one page, on which only absolute links and anchors work.
expect_package_page() { # package directory page
    local part
    expect "the icon and the license of $1" '<icon>icon.png</icon> <license type="file">LICENSE.txt</license>' \
        "$(grep -ohE '<(icon|license)[ >].*>' "$2"/*.nuspec | sort | paste -sd ' ')"
    expect "the type of the icon of $1" PNG "$(head -c 4 "$2/icon.png" | tail -c 3)"
    [ -s "$2/$3" ] || die 1 "$1 lacks $3"
    expect "relative links in $1" "" "$(grep -oE '\]\([^):#][^):]*\)' "$2/$3")"
    for part in liblmdb0 $(packages_of_program); do
        grep -q "^==== $part" "$2/LICENSE.txt" || die 1 "$1 lacks the license of $part"
    done
    grep -qF 'The OpenLDAP Public License' "$2/LICENSE.txt" || die 1 "$1 lacks the text of LMDB's license"
}

# Names the .deb of ./build.sh release to the rehearsal.
export_package() {
    KVNODE_DEB=${KVNODE_DEB:-$(compgen -G "$root/artifacts/release/kvnode_*.deb")}
    export KVNODE_DEB
}

need_basic_packages() {
    need_build_tools
    # Debian, Fedora, Arch and Alpine each have their own name for it, which StockLua.cs knows too.
    need_library "liblua5.1.so.0 liblua-5.1.so liblua5.1.so.5.1 liblua.so.5" liblua5.1-0
    command -v valkey-cli >/dev/null || need_command redis-cli redis-tools
    need_command lz4 lz4
    need_command openssl openssl
    need_command awk gawk
    need_option coreutils env --default-signal=INT true
    need_option grep grep -qz . "$root/build.sh"
    need_command gcc gcc
    [ -f /usr/include/stdio.h ] || install_packages stdio.h libc6-dev
}

# stand_in command other: where the command is missing, the other one gets its name.
stand_in() {
    local other
    if ! command -v "$1" >/dev/null && other=$(command -v "$2"); then
        ln -sf "$other" "$tools/$1"
    fi
}

# All that the stages unit and smoke need.
need_basic_tools() {
    need_dotnet
    at_once need_basic_packages
    mkdir -p "$tools"
    export PATH=$PATH:$tools
    stand_in redis-cli valkey-cli
    # Debian's redis-server would start a service, and is only a link to a program of redis-tools.
    stand_in redis-server redis-check-rdb
    export_dotnet_root
}

need_model_tools() {
    need_command gcc gcc libc6-dev
    need_command spin spin
}

need_package_checkers() {
    need_command lintian lintian
    need_command man man-db
}

need_lint_tools() {
    need_headers
    need_command shellcheck shellcheck
    need_oracle ACTIONLINT actionlint 1.7 || true
}

# Also the servers that the tests of processes compare with. Webdis is only unpacked, because its package would start a service.
need_test_tools() {
    need_basic_tools
    need_command ip iproute2
    need_command curl curl
    need_command btrfs btrfs-progs
    need_command zsh zsh
    need_command fish fish
    need_command script bsdutils
    export PATH=$PATH:$tools/webdis/usr/bin
    # Without these their tests fail in continuous integration, and are skipped elsewhere.
    command -v webdis >/dev/null || quietly unpack_package webdis "$tools/webdis" || true
    need_oracle REDIS redis-server 8.8 || true
    need_oracle VALKEY valkey-server 9.1 || true
    need_oracle SEAWEEDFS seaweedfs 4.18 weed || true
}
