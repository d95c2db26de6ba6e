#!/usr/bin/env bash
# Runs the packaged program, or any command, as its unit would without systemd: as a user without rights or HOME, on a read-only root,
# under the unit's system-call filter, and with 256 MB. It needs root. Each refused call gives a line "confine: refused ...".
#   tests/confine.sh --state DIR                       the service: ExecStart=, with its variables. DIR/data is /var/lib/kvnode
#   tests/confine.sh --share DIR kvnode check DIR/x    any command, with the caller's variables. KVNODE_MEMORY=2gb gives it more
# Options:
#   --share DIR      the command may use this directory of root's as its own
#   --edit FILE      a drop-in, as "systemctl edit" writes it. A further EnvironmentFile= sets flags
#   --run SETTING    another command of the unit, such as ExecReload. It takes MAINPID from the caller
#   --record FILE    gets the refused calls instead of standard error
#   --write FILE     runs nothing, and writes a program that starts the command quickly, with further arguments
# KVNODE_DEB names another package than that of ./build.sh release.
set -euo pipefail

source "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/../build.sh"
sources=$root/tests/confine
cache=$root/artifacts/confine

# Debian's package would make systemd the machine's first process, so it is only unpacked.
list_groups() {
    local analyze=$cache/systemd/usr/bin/systemd-analyze
    command -v systemd-analyze >/dev/null && analyze=systemd-analyze || quietly unpack_package systemd "$cache/systemd"
    SYSTEMD_COLORS=0 "$analyze" syscall-filter --no-pager 2>/dev/null
}

prepare() (
    mkdir -p "$cache"
    exec 9>"$cache/lock"
    flock 9
    [ -s "$cache/groups" ] || list_groups >"$cache/groups"
    if [ ! -x "$cache/confine" ] || [ -n "$(find "$sources" -newer "$cache/confine")" ]; then
        need_command gcc gcc libc6-dev
        [ -f /usr/include/seccomp.h ] || install_packages seccomp.h libseccomp-dev
        gcc -O2 -Wall -Wextra -Werror -o "$cache/confine" "$sources"/*.c -lseccomp
    fi
    if [ ! -d "$package" ]; then
        rm -rf "$cache"/package-*
        dpkg-deb --extract "$deb" "$package.new"
        mv "$package.new" "$package"
    fi
)

plan() { # command...
    printf '#!%s\n%s' "$cache/confine" "$first_steps"
    awk -v package="$package" -v state="$state" -v run="$run" -f "$sources/plan.awk" \
        "$cache/groups" "$package/usr/lib/systemd/system/kvnode.service" "${edits[@]}" || return
    printf 'memory 256mb\n'
    [ $# = 0 ] || printf 'word %s\n' "$@"
}

state= run= output= first_steps= edits=()
while [[ ${1:-} == --* ]]; do
    [ "$1" != --help ] || { sed -n '2,/^[^#]/s/^# //p' "${BASH_SOURCE[0]}" && exit; }
    [ $# -ge 2 ] || die 64 "$1 needs a value"
    case $1 in
        --state) state=$(realpath "$2") ;;
        --share) first_steps+="share $(realpath "$2")"$'\n' ;;
        --record) first_steps="record $(realpath "$2")"$'\n'$first_steps ;;
        --edit) edits+=("$2") ;;
        --run) run=$2 ;;
        --write) output=$2 ;;
        *) die 64 "tests/confine.sh has no option $1: see its first lines" ;;
    esac
    shift 2
done
[ $# != 0 ] || run=${run:-ExecStart}
[ -z "$run" ] || [ -n "$state" ] || die 64 "a command of the unit needs --state DIR"
[ "$(id -u)" = 0 ] || die 77 "only root can confine a process"
deb=${KVNODE_DEB:-$(compgen -G "$root/artifacts/release/kvnode_*.deb" || true)}
[ -f "$deb" ] || die 66 "there is no package: run ./build.sh release first"
package=$cache/package-$(stat --dereference --format=%s-%Y "$deb")

prepare
steps=$(plan "$@")
[ -n "$output" ] || exec "$cache/confine" <(printf '%s\n' "$steps")
printf '%s\n' "$steps" >"$output"
chmod +x "$output"
