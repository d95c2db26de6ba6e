#!/usr/bin/env bash
# Builds KvNode: system libraries if they are missing, packages, a Release build. Leaves the program at
# artifacts/kvnode/kvnode. Says nothing and takes no time when nothing has changed.
#   ./build.sh            that
#   ./build.sh native     the native program, at artifacts/native/kvnode
#   ./build.sh library    the NuGet package KvNode.Embedded, in artifacts/library
#   ./build.sh release    what people install, in artifacts/release: see src/KvNode.Server/Packaging/release.sh
#
# run.sh and test.sh source this file for its functions.
set -euo pipefail

root=$(cd "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")" && pwd)
program=$root/artifacts/kvnode/kvnode
stamp=$root/artifacts/kvnode.stamp

# Nothing of a build stays running after it, except a compiler process that the caller names and will end.
no_servers=(-nodeReuse:false -p:UseSharedCompilation=false)
# Such a build may have the lowest priority, at which a further MSBuild process could time out while it starts.
share_compiler() { no_servers=(-nodeReuse:false -maxCpuCount:1 -p:SharedCompilationId="$1"); }
[ -z "${KVNODE_COMPILER:-}" ] || share_compiler "$KVNODE_COMPILER"

# A command of the SDK. Its processes end too soon to repay the JIT's profiling, and a large first generation saves the compiler most collections.
dotnet_tool() {
    DOTNET_TieredPGO=0 DOTNET_TC_CallCountThreshold=0x400 DOTNET_gcServer=0 DOTNET_gcConcurrent=0 DOTNET_GCgen0size=0x10000000 dotnet "$@"
}

say() { printf 'build: %s\n' "$*" >&2; }

die() { # code message
    say "$2"
    exit "$1"
}

# Runs a command; what it prints is shown only when it fails.
quietly() {
    local log code=0
    log=$(mktemp)
    "$@" >"$log" 2>&1 || code=$?
    [ "$code" = 0 ] || cat "$log" >&2
    rm -f "$log"
    return "$code"
}

# Runs a command as root: directly, or through sudo where it asks for no password or may ask on a terminal.
as_root() {
    if [ "$(id -u)" = 0 ]; then
        "$@"
    else
        sudo "$@"
    fi
}

can_be_root() {
    [ "$(id -u)" = 0 ] && return 0
    command -v sudo >/dev/null || return 1
    [ -t 0 ] || sudo -n true 2>/dev/null
}

# install_packages what packages...: from Debian, or a message that says what to install by hand (exit 69).
install_packages() {
    local what=$1
    shift
    command -v apt-get >/dev/null ||
        die 69 "$what is missing and there is no apt-get here: install what Debian calls $* by hand, then try again"
    can_be_root ||
        die 69 "$what is missing and this user cannot install it: as root, run 'apt-get install $*', then try again"
    say "$what is missing: installing $*"
    quietly apt_install "$@" || die 69 "apt-get install $* failed (see above)"
}

# Steps of ./test.sh that run at once take turns here, because apt-get fails when another one is at work.
apt_get() {
    { flock 8 && as_root env DEBIAN_FRONTEND=noninteractive apt-get "$@" 8<&-; } 8<"$root/build.sh"
}

# The list of packages may be old or not there yet: then a second try with a new one.
apt_install() {
    apt_get install -y --no-install-recommends "$@" || { apt_get update && apt_get install -y --no-install-recommends "$@"; }
}

# unpack_package package directory: for a package that would start a service. The libraries that it names are installed.
unpack_package() (
    local libraries
    mkdir -p "$2" && cd "$2" && rm -f "$1"_*.deb || return
    apt-get download "$1" || { apt_get update && apt-get download "$1"; } || return
    mapfile -t libraries < <(dpkg-deb --field "$1"_*.deb Depends | tr ',' '\n' | sed -n 's/^ *\(lib[^ (|]*\).*/\1/p')
    dpkg --status "${libraries[@]}" >/dev/null || apt_install "${libraries[@]}" || return
    dpkg --extract "$1"_*.deb .
)

# need_library file package: a shared library, wherever the dynamic linker keeps them.
need_library() {
    local directory
    local IFS=:
    for directory in ${LD_LIBRARY_PATH:-} /usr/lib /usr/lib64 /lib /lib64 /usr/local/lib; do
        [ -e "$directory/$1" ] && return 0
    done
    unset IFS
    compgen -G "/usr/lib/*-linux-*/$1" >/dev/null || compgen -G "/lib/*-linux-*/$1" >/dev/null || install_packages "$1" "$2"
}

# need_command command packages...
need_command() {
    local name=$1
    shift
    command -v "$name" >/dev/null || install_packages "$name" "$@"
}

need_dotnet() {
    command -v dotnet >/dev/null ||
        die 69 "dotnet is missing: install the .NET SDK 10 (https://dotnet.microsoft.com/download), then try again"
}

nuget_cache() { dotnet nuget locals global-packages --list | sed -n 's/.*global-packages: //p'; }

# The program, and every test that starts it, finds an SDK outside the usual places (such as ~/.dotnet) by this.
export_dotnet_root() {
    local dotnet
    if [ -z "${DOTNET_ROOT:-}" ] && dotnet=$(command -v dotnet); then
        DOTNET_ROOT=$(dirname "$(readlink -f "$dotnet")")
        export DOTNET_ROOT
    fi
}

# Names, sizes and times of everything the program is made of: the same picture means the same program.
sources() (
    cd "$root"
    find src Directory.Build.props Directory.Packages.props global.json .editorconfig build.sh \
        -type f -printf '%p %s %T@\n' | LC_ALL=C sort
)

is_current() { [ -x "$program" ] && [ -f "$stamp" ] && [ "$(sources)" = "$(cat "$stamp")" ]; }

publish() {
    local picture
    picture=$(sources)
    say "building (a minute or two the first time)"
    quietly dotnet_tool restore "$root/src/KvNode.Server" --locked-mode "${no_servers[@]}" &&
        quietly dotnet_tool publish "$root/src/KvNode.Server" --no-restore --configuration Release -p:RunAnalyzers=false \
            --output "$root/artifacts/kvnode.new" "${no_servers[@]}" ||
        die 1 "failed (see above)"
    # A node that runs keeps its old files open; the new ones take their place under the name.
    rm -rf "$root/artifacts/kvnode.old"
    [ ! -e "$root/artifacts/kvnode" ] || mv "$root/artifacts/kvnode" "$root/artifacts/kvnode.old"
    mv "$root/artifacts/kvnode.new" "$root/artifacts/kvnode"
    rm -rf "$root/artifacts/kvnode.old"
    printf '%s\n' "$picture" >"$stamp"
    say "done: ${program#"$root"/}"
}

build() {
    need_library liblmdb.so.0 liblmdb0
    is_current && return 0
    need_dotnet
    mkdir -p "$root/artifacts"
    # Two builds at once take turns; the second finds nothing to do.
    exec 9>"$root/artifacts/build.lock"
    flock 9
    is_current || publish 9>&-
    exec 9>&-
}

if [ "${BASH_SOURCE[0]}" = "$0" ]; then
    case "$*" in
        "") build ;;
        native | library | release) exec "$root/src/KvNode.Server/Packaging/release.sh" "$1" ;;
        *) die 64 "usage: ./build.sh [native|library|release]" ;;
    esac
fi
