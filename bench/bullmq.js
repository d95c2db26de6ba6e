// Empty BullMQ jobs, for apps.sh: node bench/bullmq.js PORT JOBS
// One producer adds them one by one, and the process ends when its worker has completed the last one.
'use strict';

const { Queue, Worker } = require('bullmq');

const [port, jobs] = process.argv.slice(2).map(Number);
const connection = { host: '127.0.0.1', port, maxRetriesPerRequest: null };

async function main() {
  const queue = new Queue('bench', { connection });
  const worker = new Worker('bench', async () => {}, { connection, concurrency: 10 });
  let left = jobs;
  const done = new Promise((resolve) => worker.on('completed', () => --left || resolve()));
  for (let number = 0; number < jobs; number++) {
    await queue.add('empty', { number }, { removeOnComplete: true });
  }

  await done;
  await Promise.all([worker.close(), queue.close()]);
}

main();
