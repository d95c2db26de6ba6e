#!/usr/bin/env bash
# Builds an earlier release from the git history, and prints the path of its program: tests/releases/build.sh 0.1.0
set -euo pipefail
cd "$(dirname "$0")/../.."

case ${1:-} in
    0.1.0) commit=a8b2df2 ;;
    1.0.0) commit=12b3f78e ;;
    1.1.0) commit=3571d27f ;;
    [1-9]*.*.*) commit=v$1 ;;
    *) echo "usage: tests/releases/build.sh VERSION" >&2 && exit 64 ;;
esac

# Outside the checkout, because MSBuild takes settings from all folders above a project.
tree=${XDG_CACHE_HOME:-$HOME/.cache}/kvnode-releases/$1
if [ ! -x "$tree/artifacts/kvnode/kvnode" ]; then
    mkdir -p "$tree"
    git archive "$commit" | tar -x -C "$tree"
    "$tree/build.sh" >&2
fi
echo "$tree/artifacts/kvnode/kvnode"
