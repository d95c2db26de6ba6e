"""redis-py as Debian has it: plain, pipelined, subscribed and with asyncio."""

import asyncio
import sys

import redis
import redis.asyncio
from survive import survive, wait_for

NODE, FIRST, SECOND = map(int, sys.argv[1:])


def everyday():
    client = redis.Redis(port=NODE, decode_responses=True)
    assert client.set("py", "value", ex=1000) is True
    assert client.get("py") == "value" and client.ttl("py") in range(800, 1001)
    assert client.pipeline(transaction=False).incr("py:n").get("py:n").execute() == [1, "1"]
    assert client.hset("py:h", mapping={"name": "ada"}) == 1 and client.hgetall("py:h") == {"name": "ada"}
    subscriber = client.pubsub()
    subscriber.subscribe("py:news")
    subscriber.psubscribe("py:*")
    # The count of patterns has those of other programs too, so only the confirmation tells.
    wait_for(lambda: (subscriber.get_message(timeout=1) or {}).get("type") == "psubscribe")
    assert client.pubsub_numsub("py:news") == [("py:news", 1)] and client.pubsub_numpat() >= 1
    assert client.publish("py:news", "hello") == 2
    heard = []
    while len(heard) < 2:
        if message := subscriber.get_message(timeout=1):
            heard.append(message)
    assert [message["data"] for message in heard] == ["hello", "hello"], heard
    subscriber.close()


async def everyday_async():
    async with redis.asyncio.Redis(port=NODE, decode_responses=True) as client:
        assert sorted(await asyncio.gather(*(client.incr("py:async") for _ in range(20)))) == list(range(1, 21))
        async with client.pubsub(ignore_subscribe_messages=True) as subscriber:
            await subscriber.subscribe("py:async:news")
            while await client.publish("py:async:news", "hello") == 0:
                await asyncio.sleep(0.005)
            message = None
            while message is None:
                message = await subscriber.get_message(timeout=1)
            assert message["data"] == "hello"


everyday()
asyncio.run(everyday_async())
survive("py", redis.Redis(port=FIRST, decode_responses=True), redis.Redis(port=SECOND, decode_responses=True))
