"""Runs a block of docs/clients.md. With the argument "failover", its client then writes at the next leader."""

import sys

from survive import eventually, through_failover

block = {}
exec(sys.argv[1], block)
client = block["client"]
if sys.argv[2:] == ["failover"]:
    for _ in through_failover(client.get):
        eventually(client.ping)
    eventually(lambda: client.set("python", 1))
