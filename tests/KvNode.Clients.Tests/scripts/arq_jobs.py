"""arq_jobs.py JOBS PORT...: a worker at each node. Each job must run once, and keep its result."""
import asyncio
import collections
import multiprocessing
import sys

import arq
from arq.connections import RedisSettings


def settings(port):
    return RedisSettings(host="127.0.0.1", port=int(port), conn_timeout=60)


async def record(context, number):
    await context["redis"].rpush("runs", number)
    return number


def work(port):
    async def run():
        await arq.Worker([record], redis_settings=settings(port), burst=True, poll_delay=0.01).main()

    asyncio.run(run())


async def main(count, ports):
    client = await arq.create_pool(settings(ports[0]))
    jobs = [await client.enqueue_job("record", number) for number in range(count)]
    workers = [multiprocessing.get_context("spawn").Process(target=work, args=(port,)) for port in ports]
    for worker in workers:
        worker.start()
    for worker in workers:
        worker.join()
        assert worker.exitcode == 0, "a worker has failed"

    runs = collections.Counter(map(int, await client.lrange("runs", 0, -1)))
    once = sum(runs[number] == 1 for number in range(count))
    results = [await job.result_info() for job in jobs]
    failed = [result.result for result in results if not result.success]
    print(f"{count} jobs: {once} ran once, {len(failed)} failed", *failed[:1])
    assert once == count and not failed


if __name__ == "__main__":
    asyncio.run(main(int(sys.argv[1]), sys.argv[2:]))
