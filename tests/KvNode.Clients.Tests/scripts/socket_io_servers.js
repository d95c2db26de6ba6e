'use strict';

// A server of Socket.IO at each port has two clients. Each server asks about all of them, and the program prints the answers.
// The adapter waits for as many answers as PUBSUB NUMSUB counts, so a count of one shard would lose sockets without an error.

const { createServer } = require('http');
const { createAdapter } = require('@socket.io/redis-adapter');
const Redis = require('ioredis');
const { Server } = require('socket.io');
const connect = require('socket.io-client');
const { until } = require('./survive');

const PATIENCE_MS = 60000;

async function start(port, number) {
  const client = new Redis({ port });
  const subscriber = client.duplicate();
  const server = createServer();
  // Other programs may use the same shards.
  const io = new Server(server, { adapter: createAdapter(client, subscriber, { key: 'servers', requestsTimeout: PATIENCE_MS }) });
  io.on('connection', (socket) => (socket.data.name = socket.handshake.query.name));
  io.on('number', (answer) => answer(number));
  await subscriber.ping();
  await new Promise((resolve) => server.listen(0, '127.0.0.1', resolve));
  const clients = ['a', 'b'].map((letter) => {
    const name = `${number}${letter}`;
    const socket = connect(`http://127.0.0.1:${server.address().port}`, { transports: ['websocket'], forceNew: true, query: { name } });
    return socket.on('name', (answer) => answer(name));
  });
  await until(() => clients.every((socket) => socket.connected));
  return io;
}

const names = async (sockets) => (await sockets.fetchSockets()).map((socket) => socket.data.name).sort().join();

async function main() {
  const servers = await Promise.all(process.argv.slice(2).map((port, number) => start(Number(port), number)));
  for (const [number, io] of servers.entries()) {
    console.log('servers', await io.of('/').adapter.serverCount());
    console.log('sockets', await names(io));
    console.log('acknowledgements', (await io.timeout(PATIENCE_MS).emitWithAck('name')).sort().join());
    console.log('other servers', (await io.serverSideEmitWithAck('number')).sort().join());
    io.socketsJoin(`room ${number}`);
    await until(async () => (await io.in(`room ${number}`).fetchSockets()).length === 2 * servers.length);
    console.log('room', await names(io.in(`room ${number}`)));
  }
  process.exit(0);
}

main();
