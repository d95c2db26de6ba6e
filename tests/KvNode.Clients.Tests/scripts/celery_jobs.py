"""Celery: its jobs, and the program that enqueues them."""

import base64
import os
import sys
import time

import celery
import redis
from survive import wait_for
from workers import Workers, note, survive


def connect(port):
    """An application at this node; the jobs of this program belong to the latest one."""
    server = f"redis://127.0.0.1:{port}"
    app = celery.Celery("celery_jobs", broker=server, backend=server)
    # A job that its worker does not confirm goes to another one.
    app.conf.update(task_acks_late=True, worker_prefetch_multiplier=1, broker_transport_options={"visibility_timeout": 10})
    return app


@celery.shared_task
def add(x, y):
    return x + y


@celery.shared_task
def total(numbers):
    return sum(numbers)


@celery.shared_task(bind=True, default_retry_delay=0)
def fail_once(self):
    if self.request.retries == 0:
        raise self.retry()
    return self.request.retries


@celery.shared_task(ignore_result=True)
def count(number):
    note(number)


@celery.shared_task(bind=True, ignore_result=True, default_retry_delay=0)
def bulky(self, number, _ballast):
    if number % 10 == 0 and self.request.retries == 0:
        raise self.retry()
    if number % 5 == 0:
        count.delay(number)
    else:
        note(number)


def worker(port):
    return [sys.executable, "-m", "celery", "-A", "celery_jobs", "worker", "--pool", "threads", "--concurrency", "4",
            "--hostname", f"worker@{port}", "--loglevel", "WARNING"]


def everyday(node):
    """Results, retries, delays, chains, and a job that waits for others."""
    app = connect(node)
    with Workers(worker, [node]):
        assert add.delay(1, 2).get(timeout=100) == 3
        assert fail_once.delay().get(timeout=100) == 1
        assert add.apply_async((3, 4), countdown=0.1).get(timeout=100) == 7
        assert celery.chain(add.s(1, 2), add.s(3))().get(timeout=100) == 6
        assert celery.chord([add.s(i, i) for i in range(5)], total.s())().get(timeout=100) == 20
        assert app.control.ping(timeout=100, limit=1)


def drain(ports):
    """See FullDiskQueueTests."""
    connect(ports[-1])
    jobs = refusals = 0

    def add():
        nonlocal jobs, refusals
        try:
            bulky.delay(jobs, base64.b64encode(os.urandom(30_000)).decode())
            jobs, refusals = jobs + 1, 0
        except Exception as error:  # Celery wraps some errors of the client
            assert "MISCONF" in str(error), error
            refusals += 1
            time.sleep(0.01)

    while refusals < 200:
        add()
    queued = jobs
    with Workers(worker, ports) as workers:
        while jobs < queued * 5 // 4:
            workers.ran()
            add()
        wait_for(lambda: len(workers.ran()) == jobs)
    print(f"{queued} queued, {jobs} ran")


if __name__ == "__main__" and sys.argv[1] == "drain":
    drain(sys.argv[2:])
elif __name__ == "__main__":
    node, *cluster = map(int, sys.argv[1:])
    everyday(node)
    connect(cluster[0])
    with Workers(worker, cluster) as workers:
        survive(workers, redis.Redis(port=cluster[1]), count.delay)
elif "PORT" in os.environ:
    app = connect(os.environ["PORT"])
