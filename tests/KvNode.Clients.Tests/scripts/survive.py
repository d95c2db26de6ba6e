"""As survive.js, for redis-py."""

import time

import redis
import redis.cluster


def connect_cluster(ports, **options):
    nodes = [redis.cluster.ClusterNode("127.0.0.1", port) for port in ports]
    return redis.cluster.RedisCluster(startup_nodes=nodes, cluster_error_retry_attempts=1, decode_responses=True, **options)


class ClusterApplication:
    """redis-py 4.3 cannot replace a node that has gone, and says so by an error of its own. So the application connects anew."""

    def __init__(self, ports):
        self.ports, self.client = ports, None

    def __getattr__(self, name):
        def call(*arguments):
            try:
                self.client = self.client or connect_cluster(self.ports)
                return getattr(self.client, name)(*arguments)
            except redis.exceptions.RedisClusterException as error:
                self.client = None
                raise redis.ConnectionError from error

        return call


def wait_for(condition):
    while not condition():
        time.sleep(0.005)


def eventually(condition):
    """On a busy machine another leader may be elected at any time, and a member may look down for a moment."""

    def holds():
        try:
            return condition()
        except redis.RedisError:
            return False

    wait_for(holds)


def through_failover(get):
    """Counts up until another node leads, and a little longer. Errors of get are right while nobody leads."""
    left, i = 20, 0
    while left > 0:
        i += 1
        yield i
        try:
            left -= get("new leader") is not None
        except redis.RedisError:
            time.sleep(0.01)
        if i == 5:
            print("ready", flush=True)


def survive(name, client, subscriber, repeats=False):
    """Counts and publishes by one client while the leader dies, and listens by another.

    repeats: the library sends a command again whose connection broke, so an increment may be made twice.
    """
    heard = []

    def take(message):
        # Zeros try out whether the subscription is known everywhere.
        if message["data"] != "0":
            heard.append(int(message["data"]))

    listener = subscriber.pubsub(ignore_subscribe_messages=True)
    listener.subscribe(**{f"news:{name}": take})
    wait_for(lambda: client.execute_command("PUBLISH", f"news:{name}", "0") == 1)
    thread = listener.run_in_thread(sleep_time=0.1, daemon=True)
    published, acknowledged, unknown = [], 0, 0
    for i in through_failover(client.get):
        try:
            client.incr(f"count:{name}")
            acknowledged += 1
        except redis.RedisError:
            unknown += 1
        try:
            # Nobody gets a message while there is no leader.
            if client.execute_command("PUBLISH", f"news:{name}", i) > 0:
                published.append(i)
        except redis.RedisError:
            time.sleep(0.01)
    wait_for(lambda: heard and heard[-1] >= published[-1])
    thread.stop()
    count = int(client.get(f"count:{name}"))
    assert acknowledged <= count and (repeats or count <= acknowledged + unknown), (acknowledged, unknown, count)
    if not repeats:
        assert heard == sorted(set(heard)), heard
    assert set(published) <= set(heard), (published, heard)
