"""Runs the Python blocks of docs/reference/feed.md through a failover, and through each event that costs a reader entries."""

import contextlib
import faulthandler
import itertools
import pathlib
import random
import re
import sys
import threading
import types

import redis
from survive import eventually, through_failover, wait_for

PAGE, RECIPE, WRITER_PORT, READER_PORT = sys.argv[1:]
faulthandler.dump_traceback_later(150, exit=True)

page = types.ModuleType("page")
exec("".join(re.findall(r"^```python\n(.*?)^```", pathlib.Path(PAGE).read_text(), re.M | re.S)), vars(page))


def connect(port):
    return redis.Redis("127.0.0.1", int(port), decode_responses=True, socket_timeout=90)


writer = connect(WRITER_PORT)
gate, at_gate = threading.Lock(), threading.Event()


def start(recipe, *arguments, **options):
    thread = threading.Thread(target=recipe, args=(connect(READER_PORT), *arguments), kwargs=options, daemon=True)
    thread.start()
    return thread


def pass_gate():
    if gate.locked():
        at_gate.set()
        wait_for(lambda: not gate.locked())


@contextlib.contextmanager
def reader_held(write):
    """The reader stands still in the application's code, so it cannot repair anything early."""
    at_gate.clear()
    with gate:
        write()
        at_gate.wait()
        yield


def disturb(feed, definition, write, is_complete):
    """One reader must have all writes after each event, and must get the next one too."""
    for event in (
        lambda: connect(READER_PORT).client_kill_filter(_type="normal"),
        lambda: writer.execute_command("FEED", "CREATE", feed, *definition, "MAXLEN", 2),
        lambda: writer.execute_command("FEED", "DROP", feed),
        lambda: writer.delete(feed),
        lambda: (writer.execute_command("FEED", "DROP", feed), writer.delete(feed)),
    ):
        with reader_held(write):
            write()
            event()
            for _ in range(10):
                write()
        eventually(is_complete)
        write()
        eventually(is_complete)


def copy():
    """Transfers keep the sum of the accounts at 0. The accounts fill three pages, and change while the reader lists them."""
    accounts, sums, newest = [f"account:{i}" for i in range(2500)], set(), [None]

    def use(keys):
        pass_gate()
        sums.add(sum(map(int, keys.values())))
        newest[0] = dict(keys)

    def transfer():
        source, target = random.sample(accounts, 2)
        writer.pipeline().decr(source).incr(target).execute()

    def is_complete():
        keys = writer.keys("account:*")
        return newest[0] == dict(zip(keys, writer.mget(keys)))

    writer.mset({"another prefix": 1, "account:closed": 0, "account:expiring": 0, **dict.fromkeys(accounts, 0)})
    start(page.follow, "accounts", "account:", use)
    while not sums:
        transfer()
    for _ in through_failover(writer.get):
        transfer()
    writer.pipeline().delete("account:closed").pexpire("account:expiring", 1).execute()
    eventually(lambda: is_complete() and len(newest[0]) == len(accounts))
    disturb("accounts", ["account:", "VALUES"], transfer, is_complete)
    writer.flushdb()
    wait_for(lambda: newest[0] == {})
    assert sums == {0}, sums


def work(recipe, feed, prefix, submit):
    """Each job is done, also one whose worker dies with it."""
    numbers, submitted, done = itertools.count(), set(), set()

    def write():
        job = str(next(numbers))
        submitted.add(job)
        submit(job)

    def do(*arguments):
        pass_gate()
        done.add(arguments[-1])

    def is_complete():
        return done == submitted

    write()
    writer.execute_command("FEED", "CREATE", feed, prefix)
    writer.xgroup_create(feed, "others")
    start(recipe, do, "steady", retry_ms=200)
    wait_for(is_complete)
    for _ in through_failover(writer.get):
        write()
    wait_for(is_complete)
    disturb(feed, [prefix], write, is_complete)

    dying = start(recipe, lambda *_: sys.exit(), "dying")
    while dying.is_alive():
        write()
        wait_for(is_complete)
    eventually(lambda: writer.xpending(feed, "workers")["pending"] == 0)


def timers():
    page.set_timer(writer, "late", "not due", 3_600_000)
    work(page.run_timers, "timers", "timer:", lambda job: page.set_timer(writer, job, job, 2))
    eventually(lambda: writer.hgetall("jobs") == {"timer:late": "not due"})
    writer.pexpire("timer:late", 0)
    eventually(lambda: not writer.exists("jobs"))


def outbox():
    work(page.relay, "outbox", "outbox:", lambda job: page.place_order(writer, job, job))
    eventually(lambda: writer.keys("outbox:*") == [])


{"copy": copy, "timers": timers, "outbox": outbox}[RECIPE]()
