#!/usr/bin/env bash
# Three nodes of etcd for cluster.sh, and their client. Sourced after stores.sh.
set -euo pipefail

ETCD=${ETCD:-etcd}
group[etcd]="etcd-1 etcd-2 etcd-3"

etcd_ok() { # port
    local answer=''
    { exec 3<>"/dev/tcp/127.0.0.1/$1"; } 2>/dev/null || return 1
    printf 'GET /health HTTP/1.0\r\n\r\n' >&3
    answer=$(timeout 2 cat <&3) || true
    exec 3>&- 3<&-
    [[ $answer = *'"health":"true"'* ]]
}

start_etcd_nodes() {
    local name cluster='' peer=() i=0
    for name in ${group[etcd]}; do
        port[$name]=$(free_port)
        port[$name-peer]=$(free_port)
        peer+=("http://127.0.0.1:${port[$name-peer]}")
        cluster+="${cluster:+,}$name=${peer[-1]}"
    done
    etcd_ports=''
    for name in ${group[etcd]}; do
        launch "$name" "$ETCD" --name "$name" --data-dir "$work/$name" --log-level error \
            --listen-client-urls "http://127.0.0.1:${port[$name]}" --advertise-client-urls "http://127.0.0.1:${port[$name]}" \
            --listen-peer-urls "${peer[i]}" --initial-advertise-peer-urls "${peer[i]}" \
            --initial-cluster "$cluster" --initial-cluster-token "bench-$$" --initial-cluster-state new
        etcd_ports+="${etcd_ports:+,}${port[$name]}"
        i=$((i + 1))
    done
    for name in ${group[etcd]}; do until_true "the start of $name" etcd_ok "${port[$name]}"; done
}

etcd_client() { # verb role callers seconds
    "$work/etcdload" "$1" "$etcd_ports" "$2" "$3" "$4" "$KEYS" "$VALUE_BYTES"
}

etcd_version() { "$ETCD" --version | sed -n 's/etcd Version: //p'; }
