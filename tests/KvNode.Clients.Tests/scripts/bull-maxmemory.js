'use strict';

// See MaxMemoryQueueTests.

const assert = require('assert');
const Redis = require('ioredis');
const { until } = require('./survive');

const [library, port] = process.argv.slice(2);
const connection = { host: '127.0.0.1', port: Number(port), maxRetriesPerRequest: null };
const jobs = 40;
const concurrency = 10;

// A job whose end was refused stays active, and the check for stalled jobs hands it out again.
const stalls = { lockDuration: 1000, stalledInterval: 500, maxStalledCount: 1000 };
const report = (error) => console.error(error.message);

const libraries = {
  bull() {
    const Queue = require('bull');
    const queue = new Queue('work', { redis: connection, settings: stalls }).on('error', report);
    return {
      queue,
      add: (options) => queue.add({}, options),
      work: (run) => queue.process(concurrency, run),
    };
  },
  bullmq() {
    const { Queue, Worker } = require('bullmq');
    const queue = new Queue('work', { connection }).on('error', report);
    return {
      queue,
      add: (options) => queue.add('job', {}, options),
      work: (run) => new Worker('work', run, { connection, concurrency, runRetryDelay: 100, ...stalls }).on('error', report),
    };
  },
};

/** Calls back when the server has answered the worker's attempt to end the job. */
function onEnd(job, callback) {
  for (const name of ['moveToCompleted', 'moveToFailed']) {
    const move = job[name].bind(job);
    job[name] = (...args) => move(...args).finally(callback);
  }
}

async function main() {
  const { queue, add } = libraries[library]();
  const { work } = libraries[library]();
  const admin = new Redis(connection);
  const options = { attempts: 3, backoff: { type: 'fixed', delay: 10 } };
  for (let i = 0; i < jobs; i++) {
    await add({ ...options, delay: i % 4 === 3 ? 10 : 0 });
  }

  const full = Promise.withResolvers();
  const started = new Set();
  let running = 0;
  let ended = 0;
  work(async (job) => {
    const isFirstRun = !started.has(job.id);
    started.add(job.id);
    running++;
    onEnd(job, () => ended++);
    await full.promise;
    assert(job.id % 5 !== 0 || !isFirstRun, 'once');
  });

  await until(() => running >= concurrency);
  await admin.set('bull:filler', 'x'.repeat(2 << 20));
  await assert.rejects(add(options), /OOM/);
  full.resolve();
  await until(() => ended >= concurrency);

  await admin.del('bull:filler');
  await until(async () => {
    const counts = await queue.getJobCounts();
    assert.strictEqual(Object.values(counts).reduce((sum, count) => sum + count), jobs, `jobs are lost: ${JSON.stringify(counts)}`);
    assert.strictEqual(counts.failed, 0);
    return counts.completed === jobs;
  });

  console.log(`${started.size} of ${jobs} ran`);
  process.exit(0);
}

main();
