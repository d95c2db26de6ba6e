"""As dead-shard.js, for redis-py."""

import sys

import redis

client = redis.Redis(host="127.0.0.1", port=int(sys.argv[1]))
for i in range(1, int(sys.argv[2]) + 1):
    error, count = client.pipeline(transaction=False).get("{b}").incr("{a}redis-py").execute(raise_on_error=False)
    assert str(error).startswith("SHARDDOWN "), error
    assert count == i, count
