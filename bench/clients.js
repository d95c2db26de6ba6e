// The loads of clients.sh: node bench/clients.js LOAD PORT COMMAND...
// The command prints the server's CPU time in nanoseconds. This prints its growth during the load, without the close of the connections.
'use strict';

const { execFileSync } = require('node:child_process');
const { once } = require('node:events');
const net = require('node:net');
const Redis = require('ioredis');

const [load, port, program, ...words] = process.argv.slice(2);
const address = { host: '127.0.0.1', port: Number(port) };

async function cpuTimeOf(work) {
  const before = Number(execFileSync(program, words));
  await work();
  return Number(execFileSync(program, words)) - before;
}

// A client is ready after its handshake, which ends with INFO.
async function connect() {
  const client = new Redis({ ...address, connectTimeout: 0 });
  await once(client, 'ready');
  return client;
}

async function connectPlain() {
  const socket = net.connect(address);
  socket.write('PING\r\n');
  await once(socket, 'data');
  return socket;
}

async function info() {
  for (let round = 0; round < 90; round++) {
    await Promise.all(Array.from({ length: 100 }, connectPlain));
  }

  const client = await connect();
  return cpuTimeOf(async () => {
    for (let call = 0; call < 1000; call++) {
      await client.info();
    }
  });
}

async function subscribe() {
  const names = Array.from({ length: 50000 }, (_, number) => `channel:${number}`);
  const socket = await connectPlain();
  return cpuTimeOf(async () => {
    socket.write(names.map((name) => `*2\r\n$9\r\nSUBSCRIBE\r\n$${name.length}\r\n${name}\r\n`).join(''));
    let tail = '';
    for await (const bytes of socket.iterator({ destroyOnReturn: false })) {
      tail = tail.slice(-16) + bytes;
      if (tail.endsWith(`:${names.length}\r\n`)) return;
      if (tail.includes('-')) break;
    }

    throw new Error(`the server did not confirm all channels: ${tail.slice(-200)}`);
  });
}

const storm = () => cpuTimeOf(() => Promise.all(Array.from({ length: 5000 }, connect)));

({ storm, info, subscribe })[load]().then((nanoseconds) => {
  console.log(nanoseconds);
  process.exit();
});
