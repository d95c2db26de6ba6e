'use strict';

// See FullDiskQueueTests.

const assert = require('assert');
const { randomBytes } = require('crypto');
const { setTimeout: sleep } = require('timers/promises');
const { Queue, Worker } = require('bullmq');
const { until } = require('./survive');

const ports = process.argv.slice(2).map(Number);
const options = (port) => ({ connection: { host: '127.0.0.1', port, maxRetriesPerRequest: null } });

async function main() {
  const queue = new Queue('bulky', options(ports.at(-1)));
  let jobs = 0;
  let refusals = 0;
  async function add() {
    try {
      await queue.add(`${jobs}`, randomBytes(40_000).toString('base64'), { attempts: 2, removeOnComplete: true });
      jobs++;
      refusals = 0;
    } catch (error) {
      assert.match(error.message, /MISCONF/);
      refusals++;
      await sleep(10);
    }
  }

  while (refusals < 200) {
    await add();
  }

  const queued = jobs;
  assert.strictEqual(await queue.count(), queued);
  const ran = new Set();
  async function run(job) {
    assert(job.name % 10 !== 0 || job.attemptsMade > 0, 'once');
    ran.add(job.name);
  }

  const workers = ports.map((port) => new Worker('bulky', run, { ...options(port), concurrency: 4 }).on('error', (error) => console.error(error.message)));
  while (jobs < queued * 5 / 4) {
    await add();
  }

  await until(() => ran.size === jobs);
  await Promise.all([queue, ...workers].map((client) => client.close()));
  console.log(`${queued} queued, ${jobs} ran`);
}

main();
