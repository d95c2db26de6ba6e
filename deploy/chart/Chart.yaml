apiVersion: v2
name: kvnode
description: A key/value server that speaks the Redis protocol, replicated by Raft
type: application
version: 1.7.0
appVersion: 1.7.0
kubeVersion: ">=1.27.0-0"
