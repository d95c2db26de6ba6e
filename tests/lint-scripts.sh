#!/usr/bin/env bash
# Runs shellcheck on the shell scripts, and actionlint on the workflows.
set -euo pipefail
cd "$(dirname "$0")/.."

# Each file that is a shell script by its name or its first line.
list_scripts() {
    find . \( -name .git -o -name artifacts -o -path ./data \) -prune -o -type f -print0 |
        xargs -0 awk 'FILENAME ~ /\.sh$/ || /^#!.*[ \/](ba)?sh( |$)/ { print substr(FILENAME, 3) } { nextfile }'
}

list_scripts | grep -vxFf tests/unchecked-scripts.txt | xargs -d '\n' shellcheck --external-sources
if [ -n "${ACTIONLINT:-}" ]; then
    "$ACTIONLINT" .github/workflows/*.yml
else
    echo "skipped: actionlint missing: ./test.sh lint installs it if micromamba is there"
fi
