# Three nodes on one machine, at 127.0.0.1:4920, 4921 and 4922. Each of them serves clients. See docs/containers.md.
#   PASSWORD=... CLUSTER_SECRET=... docker compose up --wait
name: kvnode

x-variables: &variables
  KVNODE_JOIN: node1:4920,node2:4920,node3:4920
  KVNODE_REQUIREPASS: ${PASSWORD:?the cluster needs a password}
  KVNODE_CLUSTER_SECRET: ${CLUSTER_SECRET:?the nodes need a secret that no client knows, such as the output of openssl rand -hex 32}

x-node: &node
  image: kvnode:1.7.0
  pull_policy: never
  restart: unless-stopped
  stop_grace_period: 1m
  read_only: true
  tmpfs: [/tmp]
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

# KVNODE_ANNOUNCE is for clients of Sentinel or Redis Cluster on the host. Remove it if such clients run in this file's network.
services:
  node1:
    <<: *node
    pull_policy: build
    build: ../artifacts/release/image
    environment:
      <<: *variables
      KVNODE_ADVERTISE: node1:4920
      KVNODE_ANNOUNCE: 127.0.0.1:4920
    ports: ["127.0.0.1:4920:4920", "127.0.0.1:7379:7379"]
    volumes: ["node1:/data"]
  node2:
    <<: *node
    environment:
      <<: *variables
      KVNODE_ADVERTISE: node2:4920
      KVNODE_ANNOUNCE: 127.0.0.1:4921
    ports: ["127.0.0.1:4921:4920", "127.0.0.1:7380:7379"]
    volumes: ["node2:/data"]
  node3:
    <<: *node
    environment:
      <<: *variables
      KVNODE_ADVERTISE: node3:4920
      KVNODE_ANNOUNCE: 127.0.0.1:4922
    ports: ["127.0.0.1:4922:4920", "127.0.0.1:7381:7379"]
    volumes: ["node3:/data"]

volumes:
  node1:
  node2:
  node3:
