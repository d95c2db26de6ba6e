"""RQ: its jobs, and the program that enqueues them."""

import os
import sys
import time

import redis
import rq
from workers import Workers, survive, wait_for


def add(x, y):
    return x + y


def worker(port):
    """SimpleWorker runs jobs in its own process, so a job costs no fork."""
    return ["rq", "worker", "--url", f"redis://127.0.0.1:{port}", "--worker-class", "rq.SimpleWorker", "--quiet"]


def result(job):
    wait_for(lambda: job.get_status(refresh=True) in ("finished", "failed"))
    return job.result


def everyday(node):
    """Results, retries, and a job that waits for another."""
    queue = rq.Queue(connection=redis.Redis(port=node))
    with Workers(worker, [node]):
        first = queue.enqueue("rq_jobs.add", 1, 2)
        second = queue.enqueue("rq_jobs.add", 3, 4, depends_on=first)
        assert (result(first), result(second)) == (3, 7)
        failing = queue.enqueue("rq_jobs.add", 1, "2", retry=rq.Retry(max=2))
        wait_for(lambda: len(queue.failed_job_registry) == 1 and rq.job.Job.fetch(failing.id, queue.connection).retries_left == 0)


def hold(_ballast):
    """Ends when the disk is full."""
    client = redis.Redis(port=os.environ["PORT"])
    wait_for(lambda: not client.exists("hold"))


def drain(port):
    """See FullDiskQueueTests. The default worker forks, so each job writes on a new connection."""
    client = redis.Redis(port=port)
    queue = rq.Queue(connection=client)
    client.set("hold", 1)
    with Workers(lambda _: ["rq", "worker", "--url", f"redis://127.0.0.1:{port}", "--quiet"], [port]) as workers:
        jobs = [queue.enqueue("rq_jobs.hold", os.urandom(20_000)) for _ in range(30)]
        wait_for(lambda: jobs[0].is_started)
        keys = refusals = 0
        while refusals < 200:
            try:
                client.set(keys, os.urandom(50_000))
                keys, refusals = keys + 1, 0
            except redis.ResponseError:
                refusals += 1
                time.sleep(0.01)
        client.delete("hold")
        for job in jobs:
            wait_for(lambda: workers.ran() or job.get_status(refresh=True) in ("finished", "failed"))
            assert job.is_finished


if __name__ == "__main__" and sys.argv[1] == "drain":
    drain(sys.argv[2])
elif __name__ == "__main__":
    node, *cluster = map(int, sys.argv[1:])
    everyday(node)
    queue = rq.Queue(connection=redis.Redis(port=cluster[0]))
    with Workers(worker, cluster) as workers:
        assert not survive(workers, redis.Redis(port=cluster[1]), lambda number: queue.enqueue("workers.note", number, result_ttl=0))
