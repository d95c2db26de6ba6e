#!/usr/bin/env bash
# ./test.sh vm [PART...]: the packages in a guest with a real kernel, systemd and Docker. See README.md beside this file.
set -euo pipefail

# shellcheck source=tests/tools.sh
source "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/../tools.sh"
cd "$root"
source tests/processes.sh
source tests/report.sh

results=$root/artifacts/vm/test
export KVNODE_GUEST=$results/guest
all_parts=(service debian compose image switch testcontainers power)
part_seconds_max=3600

# The parts share one boot, and with it the images. The power cuts boot guests of their own.
run_parts() {
    local part is_on=false limited=(timeout --foreground --verbose "$part_seconds_max")
    [ -n "${KVNODE_RELEASE:-}" ] || step build release ./build.sh release || return 0
    for part in "$@"; do
        [ "$part" != power ] || continue
        $is_on || step vm boot tests/vm/guest.sh start || return 0
        is_on=true
        run_script vm "$part" "${limited[@]}" tests/vm/guest.sh run "/share/tests/vm/parts/$part.sh"
    done
    tests/vm/guest.sh stop
    if [[ " $* " == *" power "* ]]; then
        need_command python3 python3
        need_command mkfs.xfs xfsprogs
        run_script vm power "${limited[@]}" python3 -B -u tests/vm/power.py
    fi
}

mark_run tests/vm/run.sh "$@"
[ $# != 0 ] || set -- "${all_parts[@]}"
for part in "$@"; do
    [[ " ${all_parts[*]} " == *" $part "* ]] || die 64 "usage: ./test.sh vm [PART...], with the parts ${all_parts[*]}"
done
begin_report
begin_run
show_progress &
run_parts "$@" &
wait $! || step vm parts false || true
end_processes
print_report
