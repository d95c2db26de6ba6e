'use strict';

const assert = require('assert');
const { Queue, QueueEvents, Worker, FlowProducer } = require('bullmq');
const Redis = require('ioredis');
const { throughFailover, until } = require('./survive');

const [node, ...cluster] = process.argv.slice(2).map(Number);

const options = (port) => ({ connection: { host: '127.0.0.1', port, maxRetriesPerRequest: null } });

const quiet = (emitter) => emitter.on('error', () => {});

/** Results, retries, delays, priorities, repeated jobs and parents with children. */
async function everyday() {
  const ran = [];
  const worker = new Worker('everyday', async (job) => {
    ran.push(job.name);
    await job.updateProgress(50);
    if (job.name === 'fails once' && job.attemptsMade === 0) {
      throw new Error('once');
    }

    return job.name === 'parent' ? Object.values(await job.getChildrenValues()) : job.data;
  }, { ...options(node), autorun: false });
  const queue = new Queue('everyday', options(node));
  // By default it reads from `$`, and misses a job that ends before its first read or during a reconnect.
  const events = new QueueEvents('everyday', { ...options(node), lastEventId: '0-0' });
  const flow = new FlowProducer(options(node));
  await events.waitUntilReady();

  await queue.add('late', 1, { priority: 2 });
  const urgent = await queue.add('urgent', { user: 'ada' }, { priority: 1 });
  worker.run();
  assert.deepStrictEqual(await urgent.waitUntilFinished(events), { user: 'ada' });
  const jobs = await queue.addBulk([
    { name: 'fails once', data: 2, opts: { attempts: 2, backoff: 10 } },
    { name: 'delayed', data: 3, opts: { delay: 50 } },
  ]);
  assert.deepStrictEqual(await Promise.all(jobs.map((job) => job.waitUntilFinished(events))), [2, 3]);
  const { job: parent } = await flow.add({
    name: 'parent', queueName: 'everyday', children: [{ name: 'child', data: 4, queueName: 'everyday' }],
  });
  assert.deepStrictEqual(await parent.waitUntilFinished(events), [4]);
  await queue.upsertJobScheduler('often', { every: 50 }, { name: 'repeated' });
  await until(() => ran.filter((name) => name === 'repeated').length >= 2);
  await queue.removeJobScheduler('often');
  assert.deepStrictEqual(ran.slice(0, 2), ['urgent', 'late']);
  // A worker tells of a job when it begins, so the last one may still run.
  await until(async () => await queue.getCompletedCount() >= 8);
  await Promise.all([worker, events, flow].map((part) => part.close()));
  await queue.obliterate({ force: true });
  await queue.close();
}

/** Each job runs while the leader dies. BullMQ promises once at least. */
async function survive() {
  const ran = new Map();
  const workers = cluster.map((port) => quiet(new Worker('survive', async (job) => {
    ran.set(job.data, (ran.get(job.data) ?? 0) + 1);
  }, { ...options(port), concurrency: 10, lockDuration: 2000, stalledInterval: 1000, maxStalledCount: 100 })));
  const queue = quiet(new Queue('survive', options(cluster[0])));
  const inspector = quiet(new Queue('survive', options(cluster[1])));
  const client = quiet(new Redis({ port: cluster[0] }));
  let count = 0;
  const add = async () => {
    const data = ++count;
    // The same id is the same job, so it can be added again when an error leaves open whether it was.
    while (!(await queue.add('job', data, { jobId: `job-${data}` }).catch(() => null))) {
      await new Promise((resolve) => setTimeout(resolve, 10));
    }
  };
  await throughFailover((key) => client.get(key), () => Promise.all(Array.from({ length: 5 }, add)));
  while (count < Number(process.env.KVNODE_JOBS ?? 0)) {
    await Promise.all(Array.from({ length: 50 }, add));
  }

  await until(async () => (await inspector.getCompletedCount().catch(() => 0)) === count);
  assert.strictEqual(ran.size, count);
  const again = [...ran.values()].reduce((sum, times) => sum + times - 1, 0);
  console.log(`${count} jobs, ${again} ran again`);
  await Promise.all([...workers, queue, inspector].map((part) => part.close()));
  client.disconnect();
}

everyday().then(survive);
