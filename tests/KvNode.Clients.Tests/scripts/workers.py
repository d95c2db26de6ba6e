"""Workers of a job library, each in a process of its own, and a file that says which jobs they ran."""

import collections
import os
import subprocess
import tempfile
import time

from survive import through_failover, wait_for


def note(job):
    """Called by a job: one line is written at once, so processes do not mix theirs."""
    with open(os.environ["JOBS"], "ab", buffering=0) as file:
        file.write(f"{job} {os.environ['PORT']}\n".encode())


class Workers:
    """A worker at each node. They must not end, and die with this program."""

    def __init__(self, command, ports):
        self._file = tempfile.NamedTemporaryFile("r")
        self._rest = ""
        self._ran = collections.Counter()
        self._working = set()
        self._processes = [self._start(command(port), port) for port in ports]

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for process in self._processes:
            process.terminate()
        for process in self._processes:
            process.wait()

    def ran(self):
        """How often each job ran."""
        self._read()
        return self._ran

    def all_work(self):
        """Whether each worker has run a job."""
        self._read()
        return len(self._working) == len(self._processes)

    def _read(self):
        assert all(process.poll() is None for process in self._processes), "a worker has ended"
        # A read can end within a line that is being appended.
        *lines, self._rest = (self._rest + self._file.read()).split("\n")
        for line in lines:
            job, port = line.split()
            self._ran[job] += 1
            self._working.add(port)

    def _start(self, command, port):
        environment = {**os.environ, "PORT": str(port), "JOBS": self._file.name, "PYTHONPATH": os.path.dirname(__file__)}
        # Celery takes the variable's name for its value, and refuses it.
        environment.pop("NO_COLOR", None)
        return subprocess.Popen(["setpriv", "--pdeathsig", "KILL", *command], env=environment)


def survive(workers, client, enqueue):
    """Each job runs, also those that are enqueued while the leader dies.

    enqueue: takes a job's number. When it fails it is called again, so the same job may be there twice.
    """
    count, twice = 0, set()

    def add():
        nonlocal count
        count += 1
        while True:
            try:
                enqueue(count)
                return
            except Exception:  # each library has its own
                twice.add(str(count))
                time.sleep(0.01)

    while not workers.all_work():
        add()
    for _ in through_failover(client.get):
        add()
    while count < int(os.environ.get("KVNODE_JOBS", "0")):
        add()
    wait_for(lambda: len(workers.ran()) == count)
    again = {job for job, times in workers.ran().items() if times > 1}
    print(f"{count} jobs, {len(again)} ran again, {len(twice)} enqueued again")
    return again - twice
