"""redis-py sends the commands of Bloom filters and time series by its typed methods."""

import math
import sys

import redis

client = redis.Redis(port=int(sys.argv[1]))
bf, ts = client.bf(), client.ts()

assert bf.reserve("f", 0.001, 50, expansion=3)
assert (bf.add("f", "a"), bf.madd("f", "a", "b"), bf.insert("f", ["c"], noCreate=True)) == (1, [0, 1], [1])
iterator, chunk = bf.scandump("f", 0)
while iterator:
    bf.loadchunk("g", iterator, chunk)
    iterator, chunk = bf.scandump("f", iterator)
assert (bf.exists("g", "c"), bf.mexists("g", "b", "d"), bf.card("g"), bf.info("g").capacity) == (1, [1, 0], 3, 50)

assert ts.create("s", labels={"room": "a"}) and ts.create("d") and ts.alter("s", retention_msecs=9000)
assert ts.createrule("s", "d", "avg", 10)
assert (ts.add("s", 1, 1.5), ts.madd([("s", 2, 2.5), ("s", 11, 4)])) == (1, [2, 11])
assert (ts.incrby("s", 3, timestamp=12), ts.decrby("s", 1, timestamp=13), ts.delete("s", 12, 12)) == (12, 13, 1)
assert ts.get("d", latest=True) == (10, 5.0)
assert ts.range("s", "-", "+", aggregation_type="avg", bucket_size_msec=10) == [(0, 2.0), (10, 5.0)]
assert (ts.revrange("s", "-", "+", count=1), ts.queryindex(["room=a"])) == ([(13, 6.0)], ["s"])
assert ts.mget(["room=a"], with_labels=True) == [{"s": [{"room": "a"}, 13, 6.0]}]
assert len(ts.mrange("-", "+", ["room=a"])[0]["s"][1]) == 4
assert ts.mrevrange("-", "+", ["room=a"], count=1, groupby="room", reduce="max") == [{"room=a": [{}, [(13, 6.0)]]}]
info = ts.info("s")
assert (info.total_samples, info.retention_msecs, info.labels) == (4, 9000, {"room": "a"})
assert ts.deleterule("s", "d")

assert ts.add("s", 14, math.nan) == 14 and math.isnan(ts.get("s")[1])
assert ts.range("s", "-", "+", aggregation_type="countNaN", bucket_size_msec=10) == [(10, 1.0)]
