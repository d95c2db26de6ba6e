'use strict';

// Starts three nodes, puts them under load, and takes the picture of the page. tests/page-picture.sh runs it.
//   node page-picture.js PROGRAM PICTURE

const { spawn } = require('node:child_process');
const { once } = require('node:events');
const fs = require('node:fs');
const net = require('node:net');
const os = require('node:os');
const path = require('node:path');
const { setTimeout: sleep } = require('node:timers/promises');
const Redis = require('ioredis');
const { send, withBrowser } = require('./browser');

const LOAD_MS = 70_000;
const CLIENTS = 8;

const [program, picture] = process.argv.slice(2);
const directory = fs.mkdtempSync(path.join(os.tmpdir(), 'kvnode-picture-'));
const nodes = [];

async function freePort() {
  const server = net.createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const { port } = server.address();
  await once(server.close(), 'close');
  return port;
}

async function startMember(...flags) {
  const address = `127.0.0.1:${await freePort()}`;
  const data = path.join(directory, `${nodes.length}`);
  const node = spawn(program, ['--addr', address, '--data', data, '--log-level', 'error', ...flags], { stdio: 'inherit' });
  nodes.push(node);
  while ((await send('INFO', 'raft').catch(() => '')).split('voter=1').length <= nodes.length) {
    if (node.exitCode !== null) {
      throw new Error(`the node at ${address} has ended`);
    }
    await sleep(200);
  }
  return address;
}

async function load(address) {
  const client = new Redis(`redis://${address}`);
  for (const end = Date.now() + LOAD_MS; Date.now() < end;) {
    const key = `session:${Math.floor(Math.random() * 10_000)}`;
    await client.set(key, 'signed-in', 'EX', 3600);
    await client.get(key);
  }
  client.disconnect();
}

async function takePicture(open) {
  const page = await open({ viewport: { width: 1100, height: 800 } });
  await page.locator('#writes-stages', { hasText: 'log-sync' }).waitFor();
  await page.screenshot({ path: picture, fullPage: true });
}

async function main() {
  const http = `127.0.0.1:${await freePort()}`;
  process.env.HTTP_URL = `http://${http}`;
  const first = await startMember('--http', http);
  await send('SET', 'greeting', 'hello');
  await startMember('--join', first);
  await startMember('--join', first);
  await send('CONFIG', 'SET', 'slowlog-log-slower-than', 200_000);
  await send('SLOWLOG', 'RESET');
  await send('SAVE');
  await send('RAFT', 'SCRUB', 100);

  // The load goes on while the picture is taken.
  const loads = Array.from({ length: CLIENTS }, () => load(first));
  await Promise.all([...loads, sleep(LOAD_MS - 10_000).then(() => withBrowser(takePicture))]);
}

process.on('SIGINT', () => process.exit(130));
process.on('exit', () => {
  nodes.forEach((node) => node.kill('SIGKILL'));
  fs.rmSync(directory, { recursive: true, force: true, maxRetries: 5 });
});
main().then(() => process.exit(0));
