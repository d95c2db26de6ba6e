#!/usr/bin/env bash
# Checks what ./build.sh release arm64 made on x86-64. It installs the .deb in a Debian for arm64, and runs the README's tour and a cluster with TLS there.
# The nodes run within tests/emulator.sh, in a network of their own; redis-cli, curl and openssl are this machine's. It needs root.
set -euo pipefail

# shellcheck source=tests/emulator.sh
source "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/emulator.sh"
release=$root/artifacts/release-arm64
wait_seconds_max=300

inspect_packages() {
    quietly lintian --allow-root --no-cfg --fail-on error,warning "$release"/kvnode_*_arm64.deb || die 1 "lintian objects to the .deb (see above)"
    expect "the program's architecture" AArch64 "$(LC_ALL=C readelf --file-header "$release/kvnode" | sed -n 's/ *Machine: *//p')"
    expect_lmdb "the program" "$release/kvnode"
    tar --extract --file "$release"/kvnode-*-linux-aarch64.tar.gz --to-stdout --wildcards --no-wildcards-match-slash '*/kvnode' | cmp - "$release/kvnode" ||
        die 1 "the tarball has another program"
}

inside() { chroot "$debian" env -u TMPDIR PATH=/usr/sbin:/usr/bin:/sbin:/bin LC_ALL=C "$@"; }

install_deb() {
    mount -t proc proc "$debian/proc"
    mount --rbind /dev "$debian/dev"
    cp "$release"/kvnode_*_arm64.deb "$debian/tmp/kvnode.deb"
    expect "the architecture of the new Debian" arm64 "$(inside dpkg --print-architecture)"
    quietly inside dpkg --install /tmp/kvnode.deb || die 1 "dpkg --install failed (see above)"
    expect "owner of the data" "kvnode:kvnode 750" "$(inside stat -c '%U:%G %a' /var/lib/kvnode)"
    # The program of the host has written these two.
    expect "the manual page" "$(inside kvnode --man-page)" "$(zcat "$debian/usr/share/man/man1/kvnode.1.gz")"
    expect "the completions" "$(inside kvnode completion bash)" "$(cat "$debian/usr/share/bash-completion/completions/kvnode")"
}

# enter name: goes to a new directory of the service's user. Its ./run.sh starts the installed program there, as that user.
enter() {
    inside install -d -o kvnode -g kvnode "/var/lib/kvnode/$1"
    cd "$debian/var/lib/kvnode/$1"
    install /dev/stdin run.sh <<END
#!/bin/sh
exec chroot ${debian@Q} env -u TMPDIR --chdir=/var/lib/kvnode/$1 /usr/bin/setpriv --reuid=kvnode --regid=kvnode --clear-groups /usr/bin/kvnode "\$@"
END
}

fail() { # message
    tail --lines=30 ./*.log >&2 || true
    die 1 "$1"
}

# await what command...
await() {
    local end=$((SECONDS + wait_seconds_max))
    until "${@:2}"; do
        [ "$SECONDS" -lt "$end" ] || fail "$1 has not happened in $wait_seconds_max s"
        sleep 0.5
    done
}

# prints file end lines...: the file begins with these lines of a transcript, where <word> is any text in a line, and ... any lines. The pattern "end" follows.
prints() {
    perl -e '
        my ($file, $end, @lines) = @ARGV;
        my $pattern = join "", map { $_ eq "..." ? "(?:.*\n)*?" : join(".*", map { quotemeta } split /<[a-z]+>/, $_, -1) . "\n" } @lines;
        open my $input, "<", $file or exit 1;
        exit(join("", <$input>) =~ /\A$pattern$end/ ? 0 : 1)' "$@"
}

# run_step fence command lines...: a command of a block "console node" keeps running. Transcript.cs of the conformance suite describes the format.
run_step() {
    local log=$((++steps)).log command=${2//redis-cli/redis-cli --no-raw}
    if [ "$1" = '```console node' ]; then
        bash -c "exec $command" &>"$log" &
        disown
        await "the start of '$2'" prints "$log" '' "${@:3}"
    else
        timeout "$wait_seconds_max" bash -o pipefail -c "$command" &>"$log" || fail "'$2' has failed"
        prints "$log" '\z' "${@:3}" || fail "'$2' has printed other lines than the README: see $log"
    fi
}

has_no_node() { ! grep -qsax '.*/usr/bin/kvnode' --null-data /proc/[0-9]*/cmdline; }

run_tour() {
    local line fence='' step=() steps=0
    enter tour
    while IFS= read -r line <&3; do
        if [[ ${#step[@]} != 0 && ($line == '$ '* || $line == '```') ]]; then
            run_step "$fence" "${step[@]}"
            step=()
        fi
        case $fence:$line in
            ':```console'*) fence=$line ;;
            :*) ;;
            *':```') fence= ;;
            *':$ '*) step=("${line#'$ '}") ;;
            *) step+=("$line") ;;
        esac
    done 3<"$debian/usr/share/doc/kvnode/README.md"
    [ "$steps" -ge 10 ] || fail "the README's tour has only $steps commands"
    await "the end of the tour's nodes" has_no_node
    printf 'arm64: the %s commands of the tour print what the README says\n' "$steps"
}

make_certificates() {
    quietly openssl req -x509 -newkey rsa:3072 -nodes -days 1 -subj "/CN=our authority" -keyout ca.key -out ca.pem
    quietly openssl req -newkey rsa:3072 -nodes -subj "/CN=node" -addext "subjectAltName=IP:127.0.0.1" -keyout node.key -out node.csr
    quietly openssl x509 -req -in node.csr -copy_extensions copy -days 1 -CA ca.pem -CAkey ca.key -CAcreateserial -out node.pem
    chmod 644 ca.pem node.key node.pem
}

start_tls_node() { # number
    ./run.sh --data "$1" --addr "127.0.0.1:492$1" --http "127.0.0.1:738$1" --join 127.0.0.1:4920,127.0.0.1:4921,127.0.0.1:4922 \
        --tls-cert node.pem --tls-key node.key --tls-ca ca.pem &>>"$1.log" &
    disown
}

redis() { timeout "$wait_seconds_max" redis-cli --tls --cacert ca.pem -p "492$1" "${@:2}" 2>&1; }

answers() { [ "$(redis "${@:2}")" = "$1" ]; } # reply number command...

# handshake port flags...: what OpenSSL's client says of a connection.
handshake() { openssl s_client -connect "127.0.0.1:$1" -CAfile ca.pem -verify_return_error "${@:2}" </dev/null 2>&1 || true; }

try_tls() {
    local number cipher version
    enter tls
    make_certificates
    for number in 0 1 2; do
        start_tls_node "$number"
    done
    await "a write over TLS" answers OK 0 SET city Berlin
    await "a read at another node" answers Berlin 1 GET city
    expect "the program as a client" Berlin "$(SSL_CERT_FILE=ca.pem ./run.sh cli rediss://127.0.0.1:4922 GET city)"
    [ "$(redis-cli -p 4920 PING 2>&1)" != PONG ] || fail "a node with TLS serves a client without it"

    for cipher in TLS_AES_128_GCM_SHA256 TLS_AES_256_GCM_SHA384 TLS_CHACHA20_POLY1305_SHA256; do
        [[ $(handshake 4920 -tls1_3 -ciphersuites "$cipher") == *"Cipher is $cipher"* ]] || fail "the node refuses $cipher"
    done
    [[ $(handshake 4920 -tls1_2) == *"New, TLSv1.2, Cipher is ECDHE"* ]] || fail "the node refuses TLS 1.2"
    expect "HTTPS" 200 "$(curl --silent --noproxy '*' --cacert ca.pem --output /dev/null --write-out '%{http_code}' https://127.0.0.1:7380/readyz)"
    version=$(sed -n 's/^==== libssl-dev \([0-9.]*\).*/\1/p' "$debian/usr/share/doc/kvnode/copyright")
    expect "OpenSSL in INFO and in the licenses" "openssl_version:$version" "$(redis 0 INFO server | grep -o 'openssl_version:[0-9.]*')"

    number=$(for number in 0 1 2; do ! redis "$number" INFO raft | grep '^raft_role:leader' >/dev/null || echo "$number"; done | head -n 1)
    [ -n "$number" ] || fail "the cluster has no leader"
    kill -9 "$(cat "$number/LOCK")"
    await "a write without the old leader" answers OK $(((number + 1) % 3)) SET city Paris
    start_tls_node "$number"
    await "a read at the old leader" answers Paris "$number" GET city
    for number in 0 1 2; do
        kill "$(cat "$number/LOCK")"
    done
    await "the end of the nodes" has_no_node
    for number in 0 1 2; do
        quietly ./run.sh check "$number" || fail "kvnode check objects to a data directory (see above)"
    done
    printf 'arm64: three nodes with TLS and OpenSSL %s survive the loss of their leader\n' "$version"
}

if [ "${1:-}" = --installed-in ]; then
    debian=$2
    ip link set lo up
    install_deb
    run_tour
    try_tls
    quietly inside dpkg --purge kvnode || die 1 "dpkg --purge failed (see above)"
    exit
fi

[ $# = 0 ] || die 64 "usage: tests/arm64.sh"
[ -x "$release/kvnode" ] || die 66 "there is no artifacts/release-arm64: run ./build.sh release arm64 first"
need_command lintian lintian
need_command redis-cli redis-tools
need_command openssl openssl
need_command curl curl
need_command ip iproute2
inspect_packages
debian=$(mktemp -d)
trap 'rm -rf --one-file-system "$debian"' EXIT
chmod 755 "$debian"
with_emulator unpack_debian "$debian" arm64
with_emulator unshare --net "$root/tests/arm64.sh" --installed-in "$debian"
printf 'arm64: checked, installed, used and removed\n'
