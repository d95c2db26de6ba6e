"""Django's own backend for Redis. Three servers of an application share the cache, each at its port. It prints the result of each call."""

import sys

import django
from django.conf import settings

settings.configure(
    SECRET_KEY="only for this test",
    SESSION_CACHE_ALIAS="default",
    CACHES={
        name: {"BACKEND": "django.core.cache.backends.redis.RedisCache", "LOCATION": f"redis://127.0.0.1:{port}"}
        for name, port in zip(["default", "second", "third"], sys.argv[1:])
    },
)
django.setup()

import redis
from django.contrib.sessions.backends.cache import SessionStore
from django.core.cache import caches

one, two, three = caches["default"], caches["second"], caches["third"]
many = {f"item:{i}": {"number": i} for i in range(200)}


def lifetimes(keys):
    """In hundreds of seconds, so that a slow machine prints the same."""
    client = redis.Redis(port=int(sys.argv[2]))
    return sorted({ttl if ttl < 0 else round(ttl / 100) for ttl in (client.ttl(one.make_key(key)) for key in keys)})


print("clear", one.clear())
print("set", one.set("greeting", "hello"), two.get("greeting"), three.get("nothing", "default"))
print("add", one.add("greeting", "other"), two.add("new", 1), three.has_key("new"))
print("incr", one.incr("new", 5), two.decr("new"), three.get_or_set("new", 0), three.get_or_set("made", lambda: [1, 2]))
print("touch", one.touch("greeting", None), two.touch("made", 5000), three.touch("nothing"), lifetimes(["greeting", "made"]))
print("version", one.incr_version("greeting"), two.get("greeting"), three.get("greeting", version=2))
print("set_many", one.set_many(many, 9000), lifetimes(many))
print("get_many", two.get_many([*many, "nothing"]))
print("set_many for ever", two.set_many(many, None), lifetimes(many))
print("set_many for no time", three.set_many({key: 0 for key in list(many)[:20]}, 0), len(one.get_many(many)))
print("delete", one.delete("new"), two.delete("new"))
print("delete_many", three.delete_many(list(many)[:150]), list(one.get_many(many)))
print("large", one.set_many({f"large:{i}": str(i) * 300_000 for i in range(10)}), [len(value) for value in two.get_many([f"large:{i}" for i in range(10)]).values()])

session = SessionStore()
session["user"] = "ada"
session.create()
first_key = session.session_key
session.cycle_key()
print("session", SessionStore(session.session_key).load(), session.exists(first_key))
print("clear", two.clear(), three.get_many(many), redis.Redis(port=int(sys.argv[1])).dbsize())
