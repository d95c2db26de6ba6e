#!/usr/bin/env bash
# Debian's cross compiler, with the arm64 packages that release.sh has unpacked into KVNODE_ARM64_LIBRARIES.
# The SDK adds --target, which only clang knows.
set -euo pipefail

for argument in "$@"; do
    shift
    case $argument in
        --target=*) ;;
        *) set -- "$@" "$argument" ;;
    esac
done
usr=$KVNODE_ARM64_LIBRARIES/usr
exec aarch64-linux-gnu-gcc -isystem "$usr/include" -isystem "$usr/include/aarch64-linux-gnu" -B "$usr/lib/aarch64-linux-gnu/" "$@"
