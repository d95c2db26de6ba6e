"""One part of vectors.sh on one server: vectors.py PART NAME [PORT PID]. It prints rows of the table."""
import ctypes
import os
import socket
import sys
import time

import faiss
import numpy as np

DIMENSIONS = int(os.environ.get("DIMENSIONS", 384))
QUERIES = int(os.environ.get("QUERIES", 200))
NEAREST = 10
PIPELINE = 1000
ROW_SECONDS = 3


def noise(count, seed):
    return np.random.default_rng(seed).standard_normal((count, DIMENSIONS), dtype=np.float32)


def normalized(vectors):
    return vectors / np.linalg.norm(vectors, axis=1, keepdims=True)


def embeddings(count, seed):
    """As those of texts: a common direction, 30 topics, 1,000 clusters of unequal sizes, and a variance that falls from axis to axis."""
    centers = 0.7 * noise(1, 101) + 0.7 * noise(30, 102)[np.arange(1000) % 30] + 0.7 * noise(1000, 103)
    clusters = (1000 * np.random.default_rng(seed + 1000).random(count) ** 1.5).astype(int)
    spread = (np.arange(DIMENSIONS, dtype=np.float32) + 10) ** -0.5
    axes = np.linalg.qr(noise(DIMENSIONS, 104))[0]
    return normalized(((centers[clusters] + noise(count, seed)) * spread) @ axes)


def nearest_of(vectors, queries):
    """All vectors have the length 1, so each metric gives this order."""
    return [set(np.argpartition(row, -NEAREST)[-NEAREST:].tolist()) for row in queries @ vectors.T]


def encode(*words):
    words = [word if isinstance(word, bytes) else str(word).encode() for word in words]
    return b"*%d\r\n" % len(words) + b"".join(b"$%d\r\n%b\r\n" % (len(word), word) for word in words)


def measure(title, name, search, requests, truth, cpu_seconds, write_us=""):
    """Prints a row, and returns its recall. A slow search gets only some of the requests."""
    for request in requests[-5:]:
        search(request)
    times = []
    replies = []
    cpu_before = cpu_seconds()
    deadline = time.perf_counter() + ROW_SECONDS
    for request in requests:
        began = time.perf_counter()
        replies.append(search(request))
        times.append(time.perf_counter() - began)
        if began > deadline:
            break
    cpu = (cpu_seconds() - cpu_before) / len(times)
    recall = np.mean([len(wanted & set(map(int, keys))) / len(wanted) for wanted, keys in zip(truth, replies)])
    row = f"| {title} | {name} | {1000 * np.median(times):.2f} | {1000 * cpu:.2f} | {recall:.3f} | {write_us} |"
    print(row)
    print(row, file=sys.stderr)
    return recall


class Server:
    def __init__(self, name, port, pid):
        self.name = name
        self.socket = socket.create_connection(("127.0.0.1", int(port)))
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.replies = self.socket.makefile("rb")
        self.clock = ctypes.c_int()
        if ctypes.CDLL(None).clock_getcpuclockid(int(pid), ctypes.byref(self.clock)) != 0:
            sys.exit(f"bench: cannot read the CPU time of {name}")

    def cpu_seconds(self):
        return time.clock_gettime(self.clock.value)

    def read(self):
        line = self.replies.readline()
        if line[:1] == b"$":
            return self.replies.read(int(line[1:]) + 2)[:-2]
        if line[:1] == b"*":
            return [self.read() for _ in range(int(line[1:]))]
        if line[:1] not in (b"+", b":"):
            sys.exit(f"bench: {self.name} answers {line}")
        return line

    def call(self, request):
        self.socket.sendall(request)
        return self.read()

    def write(self, requests):
        """Returns the CPU time of one, with the work that follows it."""
        before = self.cpu_seconds()
        for first in range(0, len(requests), PIPELINE):
            some = requests[first:first + PIPELINE]
            self.socket.sendall(b"".join(some))
            for _ in some:
                self.read()
        if self.name != "redis":
            self.await_idle(1.2)
            self.call(encode("RAFTSHRINKLOG"))
            self.await_idle(0.2)
        return f"{1e6 * (self.cpu_seconds() - before) / len(requests):.0f}"

    def await_idle(self, seconds):
        while True:
            before = self.cpu_seconds()
            time.sleep(seconds)
            if self.cpu_seconds() - before < 0.03:
                return

    def create(self, algorithm, metric="COSINE"):
        self.call(encode("FLUSHALL"))
        self.call(encode("RAFTSHRINKLOG"))
        self.await_idle(0.2)
        self.call(encode(*f"FT.CREATE docs SCHEMA v VECTOR {algorithm} 6 TYPE FLOAT32 DIM {DIMENSIONS} DISTANCE_METRIC {metric}".split()))

    def load(self, vectors, keys):
        return self.write([encode("HSET", key, "v", vectors[key].tobytes()) for key in keys])

    def search(self, title, queries, truth, write_us="", text=f"*=>[KNN {NEAREST} @v $q]"):
        requests = [encode("FT.SEARCH", "docs", text, "NOCONTENT", "DIALECT", 2, "PARAMS", 2, "q", query.tobytes()) for query in queries]
        measure(title, self.name, lambda request: self.call(request)[1:], requests, truth, self.cpu_seconds, write_us)

    def load_and_search(self, title, vectors, queries, keys=None):
        write_us = self.load(vectors, range(len(vectors)) if keys is None else keys)
        self.search(title, queries, nearest_of(vectors, queries), write_us)


def measure_libraries(queries):
    vectors = embeddings(100_000, 1)
    truth = nearest_of(vectors, queries)
    measure("FLAT, 100,000 vectors", "NumPy", lambda query: np.argpartition(vectors @ query, -NEAREST)[-NEAREST:], queries, truth, time.process_time)
    index = faiss.IndexFlatIP(DIMENSIONS)
    index.add(vectors)
    measure("FLAT, 100,000 vectors", "faiss", lambda query: index.search(query[None], NEAREST)[1][0], queries, truth, time.process_time)


def measure_redis(server, queries):
    """With its defaults, and with more effort while the recall is too low."""
    vectors = embeddings(110_000, 1)
    truth = nearest_of(vectors, queries)
    write_us = server.write([encode("VADD", "docs", "FP32", vector.tobytes(), key) for key, vector in enumerate(vectors)])
    for effort in ("", " EF 200", " EF 400"):
        requests = [encode("VSIM", "docs", "FP32", query.tobytes(), "COUNT", NEAREST, *effort.split()) for query in queries]
        if measure("HNSW, 110,000 vectors", f"redis, VSIM{effort}", server.call, requests, truth, server.cpu_seconds, write_us) > 0.97:
            break


def measure_flat(server, queries):
    vectors = embeddings(100_000, 1)
    server.create("FLAT")
    server.load_and_search("FLAT, 100,000 vectors", vectors, queries)
    similar = vectors[:QUERIES] + queries / 10
    server.search("FLAT, 100,000 vectors, VECTOR_RANGE", similar, [{key} for key in range(QUERIES)], text="@v:[VECTOR_RANGE 0.1 $q]")


def measure_hnsw(server, queries):
    server.create("HNSW")
    server.load_and_search("HNSW, 110,000 vectors", embeddings(110_000, 1), queries)
    server.load_and_search("HNSW, 110,000 vectors, after each was overwritten", embeddings(110_000, 3), queries, np.random.default_rng(4).permutation(110_000))


def measure_cliff(server, queries):
    vectors = embeddings(101_000, 1)
    server.create("HNSW", "L2")
    loaded = 0
    for count in (10_000, 11_000, 90_000, 101_000):
        server.load(vectors, range(loaded, count))
        loaded = count
        truth = nearest_of(vectors[:count], queries)
        server.search(f"HNSW, L2, {count:,}", queries, truth)
    server.create("HNSW", "L2")
    server.load(vectors + 5, range(loaded))
    server.search(f"HNSW, L2, {loaded:,}, far from the origin", queries + 5, truth)


def measure_noise(server, _):
    for algorithm, count in (("FLAT", 100_000), ("HNSW", 110_000)):
        server.create(algorithm)
        server.load_and_search(f"{algorithm}, {count:,} vectors of random noise", normalized(noise(count, 1)), normalized(noise(QUERIES, 2)))


def main(part, name, *address):
    queries = embeddings(QUERIES, 2)
    if name == "libraries":
        measure_libraries(queries)
    elif name == "redis":
        measure_redis(Server(name, *address), queries)
    else:
        parts = {"flat": measure_flat, "hnsw": measure_hnsw, "cliff": measure_cliff, "noise": measure_noise}
        parts[part](Server(name, *address), queries)


if __name__ == "__main__":
    main(*sys.argv[1:])
