#!/usr/bin/env bash
# Runs the steps of ./test.sh and sums them up. Each leaves its log in artifacts/test, and each test project an xunit report.
set -euo pipefail

results=${root:?}/artifacts/test
project_seconds_max=3600

begin_report() {
    rm -rf "$results"
    mkdir -p "$results/running"
    export KVNODE_RETRIES=$results/retries
    touch "$results/sums" "$results/skips" "$KVNODE_RETRIES"
}

# Names the running steps every 20 s, each with the tests or projects that it has finished, and its failures so far.
show_progress() {
    local path name finished failed line
    shopt -s nullglob
    while sleep 20; do
        line=
        for path in "$results"/running/*; do
            name=${path##*/}
            finished=$(grep -sacE '\[FINISHED\]| -> .*\.dll$' "$results/$name.log") || finished=
            failed=$(grep -sac '\[FAIL\]$' "$results/$name.log") || failed=
            line+=", $name${finished:+ ($finished done${failed:+, $failed FAILED})}"
        done
        [ -z "$line" ] || printf '  %d:%02d running%s\n' $((SECONDS / 60)) $((SECONDS % 60)) "${line#,}"
    done
}

# logged name command...: its output goes to the log of this name.
logged() {
    local code=0
    touch "$results/running/$1"
    "${@:2}" >"$results/$1.log" 2>&1 || code=$?
    rm "$results/running/$1"
    return "$code"
}

# note stage seconds passed failed skipped: in a file, because steps run concurrently.
note() { printf '%s\n' "$*" >>"$results/sums"; }

has_failed() { awk -v stage="$1" '$1 == stage && $4 > 0 { found = 1 } END { exit !found }' "$results/sums"; }

# step stage name command...: quiet when it succeeds; otherwise its output, and one failure more. A line with "skipped: REASON" counts as a skip.
step() {
    local stage=$1 name=$2 log=$results/$2.log started=$SECONDS
    if logged "$name" "${@:3}"; then
        printf '%s: ok (%s s)\n' "$name" $((SECONDS - started))
        note "$stage" $((SECONDS - started)) 0 0 "$(sed -n 's/^.*skipped: //p' "$log" | tee -a "$results/skips" | wc -l)"
    else
        cat "$log"
        printf '%s: FAILED (%s s)\n' "$name" $((SECONDS - started)) | tee -a "$results/failures"
        note "$stage" $((SECONDS - started)) 0 1 0
        return 1
    fi
}

# run_script stage name script: a step that counts as one test.
run_script() {
    if step "$@" && ! grep -q 'skipped: ' "$results/$2.log"; then
        note "$1" 0 1 0 0
    fi
}

# The log of a test project without its lines of progress, and then the tests that have not ended.
print_test_log() {
    awk '
        sub(/ \[STARTING\]$/, "") { running[$0]++; next }
        sub(/ \[FINISHED\].*/, "") { running[$0]--; next }
        { print }
        END { for (test in running) if (running[test] > 0) print test " [NOT FINISHED]" }' "$1"
}

# count report attribute: one number of an xunit XML report.
count() { sed -n "s/^.*<assembly [^>]* $2=\"\([0-9]*\)\".*$/\1/p" "$1" | head -n 1; }

test_launcher=()

# run_tests stage name project [filter...]: runs one test project, prints its line, adds to the sums. The array test_launcher may name a command that runs it.
run_tests() {
    local stage=$1 name=$2 started=$SECONDS code=0
    local log=$results/$name.log report=$results/$name.xml
    # A background job ignores SIGINT, and the nodes must not inherit that.
    logged "$name" timeout --foreground --kill-after=20 "$project_seconds_max" env --default-signal=INT \
        "${test_launcher[@]}" dotnet exec "artifacts/bin/$3/release/$3.dll" \
        -noLogo -noColor -reporter verbose -result-xml "$report" "${@:4}" </dev/null || code=$?
    local ok=0 bad=0 left=0 broken=0
    if [ -f "$report" ]; then
        ok=$(count "$report" passed)
        bad=$(count "$report" failed)
        left=$(count "$report" skipped)
        broken=$(count "$report" errors)
    fi
    ok=${ok:-0} bad=${bad:-0} left=${left:-0} broken=${broken:-0}
    local trouble=""
    if [ "$code" = 124 ] || [ "$code" = 137 ]; then
        trouble="stopped after $project_seconds_max s"
    elif [ "$broken" != 0 ]; then
        trouble="$broken errors outside the tests"
    elif [ $((ok + bad + left)) = 0 ]; then
        trouble="no test ran"
    elif [ "$code" != 0 ] && [ "$bad" = 0 ]; then
        trouble="exit code $code"
    fi
    # Trouble that no failed test stands for counts as one failure.
    [ -z "$trouble" ] || { bad=$((bad + 1)) && printf '%s: %s\n' "$name" "$trouble" >>"$results/failures"; }
    [ "$bad" = 0 ] || print_test_log "$log"
    grep -a '^stalls: ' "$log" || true
    sed -n '/\[SKIP\]$/ { n; s/^ *\(skipped: \)\?//p }' "$log" >>"$results/skips"
    printf '%s: %s passed, %s failed, %s skipped (%s s)%s\n' \
        "$name" "$ok" "$bad" "$left" $((SECONDS - started)) "${trouble:+: $trouble}"
    note "$stage" $((SECONDS - started)) "$ok" "$bad" "$left"
}

print_slowest() {
    compgen -G "$results/*.xml" >/dev/null || return 0
    printf 'slowest tests:\n'
    sed 's/<test /\n&/g' "$results"/*.xml | sed -n 's/^<test [^>]* time="\([0-9.]*\)"[^>]* type="\([^"]*\)" method="\([^"]*\)".*/\1 \2.\3/p' |
        sort -rn | awk 'NR <= 10 { printf "%6.1f s  %s\n", $1, $2 }'
}

print_times() {
    printf 'minutes of each stage, as the sum of its steps (they overlap):\n'
    awk -v total=$SECONDS '
        !($1 in seconds) { stages[++count] = $1 }
        { seconds[$1] += $2 }
        END {
            for (i = 1; i <= count; i++) printf "%7.1f %s\n", seconds[stages[i]] / 60, stages[i]
            printf "%7.1f from start to finish\n", total / 60
        }' "$results/sums"
}

print_skipped() {
    [ -s "$results/skips" ] || return 0
    printf 'skipped, by reason (the logs in artifacts/test name each test):\n'
    sort "$results/skips" | uniq -c | sort -rn
}

print_retries() {
    printf 'retries used: %s\n' "$(wc -l <"$KVNODE_RETRIES")"
    sed 's/^/    /' "$KVNODE_RETRIES"
}

# At the end, because a long output may be cut at its front.
print_failed() {
    grep -sah -A 4 -F '[FAIL]' "$results"/*.log | cut -c 1-400 | head -n 60 || true
    [ ! -f "$results/failures" ] || cat "$results/failures"
}

# Fails unless a test has passed and nothing has failed.
print_report() {
    local passed failed skipped line
    print_slowest
    print_times
    print_skipped
    print_retries
    print_failed
    read -r passed failed skipped < <(awk '{ p += $3; f += $4; s += $5 } END { print p + 0, f + 0, s + 0 }' "$results/sums")
    line="$passed passed, $failed failed"
    [ "$skipped" = 0 ] || line="$line, $skipped skipped"
    printf '%s\n' "$line"
    [ "$failed" = 0 ] && [ "$passed" != 0 ]
}
