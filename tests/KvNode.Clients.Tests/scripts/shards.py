"""As shards.js, for redis-py."""

import sys

import redis
from survive import ClusterApplication, through_failover, wait_for

client = ClusterApplication([int(port) for port in sys.argv[1:]])
last = {f"count:py:{i}": 0 for i in range(8)}

# The library sends a command again whose connection broke. So the death of each of the two leaders can double one increment.
unknown = 2


def count(key):
    global unknown
    try:
        number = client.incr(key)
    except redis.RedisError:
        unknown += 1
        return False
    unknown -= number - last[key] - 1
    assert number > last[key] and unknown >= 0, (key, number, last[key])
    last[key] = number
    return True


for _ in through_failover(client.get):
    for key in last:
        count(key)
for key in last:
    wait_for(lambda: count(key))
print(last, unknown)
