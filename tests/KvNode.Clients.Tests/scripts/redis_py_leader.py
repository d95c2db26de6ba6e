"""redis-py finds the leader by itself, as a client of Redis Cluster or of Redis Sentinel."""

import sys

import redis
import redis.sentinel
from survive import ClusterApplication, connect_cluster, eventually, survive

KIND, PORTS = sys.argv[1], [int(port) for port in sys.argv[3:]]
NAME = f"py:{KIND}"

if KIND == "cluster":
    client = ClusterApplication(PORTS)
    reader = connect_cluster(PORTS, read_from_replicas=True)
    assert len(client.get_primaries()) == 1 and len(client.get_replicas()) == 2
    assert client.cluster_keyslot("foo") == 12182 and client.cluster_info()["cluster_state"] == "ok"
else:
    sentinel = redis.sentinel.Sentinel([("127.0.0.1", port) for port in PORTS], min_other_sentinels=1)
    client = sentinel.master_for("mymaster", decode_responses=True)
    reader = sentinel.slave_for("mymaster", decode_responses=True)
    eventually(lambda: len(sentinel.discover_slaves("mymaster")) == 2)
    eventually(lambda: [find("mymaster").role()[0] for find in (sentinel.master_for, sentinel.slave_for)] == [b"master", b"slave"])

eventually(lambda: client.set(NAME, "value"))
assert reader.get(NAME) == "value"
survive(NAME, client, redis.Redis(port=PORTS[1], decode_responses=True), repeats=KIND == "cluster")
