"""redis-py has a password for the data, and none for the Sentinel ports. It looks for its name in SENTINEL MASTERS."""

import sys

import redis
import redis.sentinel
from survive import eventually, through_failover

sentinel = redis.sentinel.Sentinel([("127.0.0.1", int(port)) for port in sys.argv[1:]], min_other_sentinels=2)
client = sentinel.master_for("orders", password="secret", decode_responses=True)
reader = sentinel.slave_for("orders", password="secret", decode_responses=True)
eventually(lambda: len(sentinel.discover_slaves("orders")) == 2 and client.set("py", "value"))
assert reader.get("py") == "value"

# Tools choose among replicas by these fields.
replica = reader.info("replication")
assert replica["role"] == "master" or (replica["master_sync_in_progress"], replica["slave_priority"]) == (0, 100), replica

acknowledged, unknown = 0, 0
for _ in through_failover(client.get):
    try:
        client.incr("count:py")
        acknowledged += 1
    except redis.RedisError:
        unknown += 1
assert acknowledged <= int(client.get("count:py")) <= acknowledged + unknown
