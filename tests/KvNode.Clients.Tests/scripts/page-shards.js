'use strict';

// A person at the second of three shards pages through all keys, and sees a slow move from the first shard. Then the first one dies.
//   HTTP_URL=http://127.0.0.1:PORT node page-shards.js PID-OF-THE-FIRST-SHARD

const assert = require('node:assert');
const { asUser, confirm, openView, replyTo, search, showValue, withBrowser } = require('./browser');

const KEYS = Array.from({ length: 50 }, (_, i) => `key:${10 + i}`);

const names = (page) => page.locator('#keys li .mono').allTextContents();

async function pageThrough(page) {
  await search(page, 'key:');
  for (const shown of [20, 40]) {
    await page.getByRole('button', { name: 'More keys' }).waitFor();
    assert.deepEqual(await names(page), KEYS.slice(0, shown));
    assert.ok(await page.locator('#keys .more').evaluate((button) => button.getBoundingClientRect().bottom < innerHeight), 'the button is out of sight');
    await page.getByRole('button', { name: 'More keys' }).click();
  }
  await page.getByText('50 keys in all shards.').waitFor();
  assert.deepEqual(await names(page), KEYS);
}

// The tags {a}, {b} and {c} are at three different shards.
async function keys(page, open) {
  await pageThrough(page);
  const homes = new Set();
  for (const tag of 'abc') {
    assert.equal(await replyTo(page, `SET {${tag}} "of ${tag}"`), 'OK');
    await showValue(page, `{${tag}}`, `of ${tag}`);
    homes.add(/of\sshard\s(\w+)/.exec(await page.locator('#value').getByText(/slot\s\d+/).textContent())[1]);
  }
  assert.equal(homes.size, 3);

  const linked = await open({ at: `${process.env.HTTP_URL}/#key={a}` });
  await linked.getByRole('button', { name: 'Delete' }).click();
  await confirm(linked);
  await linked.getByText('The key is deleted.').waitFor();
  await linked.close();
  assert.equal(await replyTo(page, 'MGET {a} {b} {c}'), '1) (nil)\n2) "of b"\n3) "of c"');
}

async function commands(page) {
  assert.match(await replyTo(page, 'CLUSTER INFO'), /cluster_state:ok/);
  assert.match(await replyTo(page, 'SAVE'), /Choose "This shard"/);
  assert.match(await replyTo(page, 'select 1'), /ERR SELECT is not allowed in cluster mode/);
  await page.locator('#shard').selectOption('this');
  assert.match(await replyTo(page, 'GET {b}'), /MOVED/);
  await page.goBack();
  await page.locator('#prompt', { hasText: /^>$/ }).waitFor();
}

// This user may not run INFO, and gets the keys of all shards all the same.
async function reader(page, open) {
  assert.equal(await replyTo(page, 'ACL SETUSER reader on >secret ~key:* +@read -@dangerous'), 'OK');
  const other = await open(asUser('reader'));
  await pageThrough(other);
  assert.match(await replyTo(other, 'GET {b}'), /NOPERM/);
  await other.close();
}

async function moveAndLoss(page, open) {
  await openView(page, 'cluster');
  await page.locator('#state', { hasText: 'This is one of 3 shards. One member: its' }).waitFor();
  const source = page.locator('#shards tr', { hasText: '0-5460' });
  await source.filter({ hasText: /ok.*5,461\sslots.*\d+\skeys,\s[\d.]+\s[KM]?B.*no backup.*leader,\s[\d.]+\s.B\sfree/ }).waitFor();
  assert.equal(await page.locator('#shards tr').count(), 3);
  await page.locator('#moves', { hasText: /Slots 0-4999 move from shard \w+ to \w+: copying.*\d+\s%/ }).waitFor();
  process.kill(Number(process.argv[2]), 'SIGKILL');

  // The list is complete, or it is an error. The keys of this node's shard are still there on request.
  const other = await open({ at: `${process.env.HTTP_URL}/#keys` });
  await other.getByText(/Cannot show the keys: SHARDDOWN/).waitFor();
  assert.deepEqual(await names(other), []);
  await other.locator('#shard').selectOption('this');
  await showValue(other, '{', 'of c');
  await other.getByText('1 key in this shard.').waitFor();
  await source.filter({ hasText: /down.*no leader of shard \w+ answers/ }).waitFor();
  await page.locator('#events tr', { hasText: /The shard of .* stopped serving keys/ }).waitFor();
}

async function changeInfo(page, pattern, replacement) {
  await page.route(/pipeline/, async (route) => {
    const replies = await (await route.fetch()).json();
    for (const reply of replies.filter(({ result }) => typeof result === 'string' && result.startsWith(btoa('# Serv')))) {
      reply.result = btoa(atob(reply.result).replace(pattern, replacement));
    }
    await route.fulfill({ json: replies });
  });
}

// INFO gets two more members for this shard: a dead one, and one that has not told the leader its position yet.
async function silentFollower(page) {
  const members = 'raft_member1:id=1,addr=dead.test:1,voter=1,role=unreachable,match=0,lag=3373\r\n'
    + 'raft_member2:id=2,addr=back.test:1,voter=1,role=follower,match=0,lag=3373\r\n';
  await changeInfo(page, 'raft_member0:', `${members}$&`);
  await page.locator('#state.bad', { hasText: '1 of 3 shards serves no keys. dead.test:1 does not answer.' }).waitFor();
  assert.doesNotMatch(await page.locator('#members').textContent(), /behind/);
  await page.unrouteAll({ behavior: 'wait' });
}

// The headline still counts the shards that are down, and does not speak for all keys.
async function noLeader(page) {
  await changeInfo(page, /^raft_leader:[^\r]*/m, 'raft_leader:');
  await page.locator('#state.bad', { hasText: '1 of 3 shards serves no keys. This shard has no leader: its keys' }).waitFor();
  await page.unrouteAll({ behavior: 'wait' });
}

withBrowser(async (open) => {
  const page = await open();
  for (const part of [keys, commands, reader, moveAndLoss, silentFollower, noLeader]) {
    await part(page, open);
  }
});
