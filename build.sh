#!/usr/bin/env bash
# Builds KvNode: system libraries if they are missing, packages, a Release build. Leaves the program at
# artifacts/kvnode/kvnode. Says nothing and takes no time when nothing has changed.
#   ./build.sh                 that
#   ./build.sh native          the native program, at artifacts/native/kvnode
#   ./build.sh library         the NuGet package KvNode.Embedded, in artifacts/library
#   ./build.sh release         what people install, in artifacts/release: see src/KvNode.Server/Packaging/release.sh
#   ./build.sh release arm64   on x86-64, the program and its packages for arm64, in artifacts/release-arm64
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

# A later SDK may warn of more than the one that the code was written with. Only the stage lint may fail for that.
without_lint=(-p:RunAnalyzers=false -p:TreatWarningsAsErrors=false)

# Debian has the first name, Fedora the second, and Arch the third. LmdbLoader.cs tries them in this order.
lmdb_names="liblmdb.so.0 liblmdb.so.0.0.0 liblmdb.so"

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

# Prints what dnf, apk and pacman call a package of Debian. It knows all that ./run.sh and ./test.sh need, and fails for others.
other_names() {
    case $1 in
        liblmdb0) echo lmdb-libs lmdb lmdb ;;
        liblua5.1-0) echo compat-lua-libs lua5.1-libs lua51 ;;
        redis-tools) echo valkey valkey-cli valkey ;;
        libc6-dev) echo glibc-devel musl-dev glibc ;;
        coreutils | findutils | gawk | gcc | grep | lz4 | openssl | util-linux) echo "$1" "$1" "$1" ;;
        *) return 1 ;;
    esac
}

# Prints the commands that install these packages of Debian on other distributions.
other_commands() {
    local package names dnf=() apk=() pacman=() unknown=()
    for package in "$@"; do
        if read -ra names < <(other_names "$package"); then
            dnf+=("${names[0]}") apk+=("${names[1]}") pacman+=("${names[2]}")
        else
            unknown+=("$package")
        fi
    done
    [ "${#dnf[@]}" = 0 ] || printf '    %s\n' "dnf install ${dnf[*]}" "apk add ${apk[*]}" "pacman -S ${pacman[*]}"
    [ "${#unknown[@]}" = 0 ] || printf '    what Debian calls %s\n' "${unknown[*]}"
}

# at_once command...: installs or names all that its need_ functions miss in one go, so that nobody starts again for each package.
at_once() {
    local is_collecting=true missed=() missed_packages=()
    "$@"
    is_collecting=false
    [ "${#missed[@]}" = 0 ] || install_packages "$(printf '%s, ' "${missed[@]}" | sed 's/, $//')" "${missed_packages[@]}"
}

# install_packages what packages...: from Debian, or a message that says what to install by hand (exit 69).
install_packages() {
    local what=$1
    shift
    if [ "${is_collecting:-}" = true ]; then
        missed+=("$what") missed_packages+=("$@")
        return
    fi
    command -v apt-get >/dev/null ||
        die 69 "this machine lacks $what, and has no apt-get. Install as root, then try again:"$'\n'"$(other_commands "$@")"
    can_be_root ||
        die 69 "this machine lacks $what, and this user cannot install packages: as root, run 'apt-get install $*', then try again"
    say "this machine lacks $what: installing $*"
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

has_library() { # file
    local directory
    local IFS=:
    for directory in ${LD_LIBRARY_PATH:-} /usr/lib /usr/lib64 /lib /lib64 /usr/local/lib /usr/lib/*-linux-* /lib/*-linux-*; do
        [ -e "$directory/$1" ] && return 0
    done
    return 1
}

# need_library "file..." package: a shared library under one of its names, wherever the dynamic linker keeps them.
need_library() {
    local name
    for name in $1; do
        ! has_library "$name" || return 0
    done
    install_packages "${1%% *}" "$2"
}

# need_command command packages...
need_command() {
    local name=$1
    shift
    command -v "$name" >/dev/null || install_packages "$name" "$@"
}

# need_option package command arguments...: BusyBox has a command of this name too, but not these options.
need_option() {
    "${@:2}" >/dev/null 2>&1 || install_packages "GNU $2" "$1"
}

# All that ./run.sh needs beside the SDK.
need_build_tools() {
    need_library "$lmdb_names" liblmdb0
    need_option findutils find "$root" -maxdepth 0 -printf ''
    need_command flock util-linux
}

need_dotnet() {
    command -v dotnet >/dev/null ||
        die 69 "dotnet is missing: install the .NET SDK 11 (https://dotnet.microsoft.com/download), then try again"
    # Arch and conda-forge package this part of the SDK separately. Without it the build succeeds, and the program does not start.
    [[ $(dotnet --list-runtimes) == *"Microsoft.AspNetCore.App 11."* ]] ||
        die 69 "the runtime of ASP.NET Core 11 is missing: install the whole .NET SDK 11 (on Arch also aspnet-runtime, from conda-forge 'dotnet'), then try again"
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
    quietly dotnet_tool restore "$root/src/KvNode.Server" --locked-mode "${without_lint[@]}" "${no_servers[@]}" || die 1 "failed (see above)"
    quietly dotnet_tool publish "$root/src/KvNode.Server" --no-restore --configuration Release "${without_lint[@]}" \
        --output "$root/artifacts/kvnode.new" "${no_servers[@]}" || die 1 "failed (see above)"
    # A node that runs keeps its old files open; the new ones take their place under the name.
    rm -rf "$root/artifacts/kvnode.old"
    [ ! -e "$root/artifacts/kvnode" ] || mv "$root/artifacts/kvnode" "$root/artifacts/kvnode.old"
    mv "$root/artifacts/kvnode.new" "$root/artifacts/kvnode"
    rm -rf "$root/artifacts/kvnode.old"
    printf '%s\n' "$picture" >"$stamp"
    say "done: ${program#"$root"/}"
}

build() {
    at_once need_build_tools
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
        native | library | release | "release arm64") exec "$root/src/KvNode.Server/Packaging/release.sh" "$@" ;;
        *) die 64 "usage: ./build.sh [native|library|release [arm64]]" ;;
    esac
fi
