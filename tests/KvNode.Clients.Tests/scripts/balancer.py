"""As balancer.js, for redis-py."""

import sys

import redis
from survive import eventually, through_failover

clients = [redis.Redis(host="127.0.0.1", port=int(sys.argv[1])) for _ in range(3)]
assert [client.info("replication")["role"] for client in clients] == ["master"] * 3
assert len({client.info("server")["run_id"] for client in clients}) == 3
for turn in through_failover(clients[0].get):
    for i, client in enumerate(clients):
        eventually(lambda: client.sadd("py", f"{i} {turn}") >= 0)
assert clients[0].scard("py") == 3 * turn
