'use strict';

// An on-call finds out who uses what: namespaces, prefixes, users, a slow script and the hottest key.
//   HTTP_URL=http://127.0.0.1:PORT node page-usage.js alone|members|shards PORT-OF-THE-APPLICATION
// The application's port is that of another member, or the balancer port of another shard, unless the node is alone.

const assert = require('node:assert');
const Redis = require('ioredis');
const { asUser, numbers, openView, refreshes, withBrowser } = require('./browser');

const [shape, port] = process.argv.slice(2);
const MARKUP = '<i>x</i>';

const admin = new Redis({ port, host: '127.0.0.1' });
const row = (page, part, text) => page.locator(`#${part} tbody tr`, { hasText: text });
const prefixNames = (page) => page.locator('#prefixes td:first-child').allTextContents();
const addUser = (name, rules) => admin.acl('SETUSER', name, 'on', '>secret', ...rules.split(' '));

async function namespaces(page) {
  await page.locator('#namespaces', { hasText: 'None. A namespace counts' }).waitFor();
  await admin.config('SET', 'namespace-shop', 'shop:* maxmemory=10mb');
  await Promise.all(numbers(60).map((i) => admin.set(`shop:cart:${i}`, 'x'.repeat(1000))));
  await row(page, 'namespaces', new RegExp(`^shop.*\\sof\\s${shape === 'shards' ? 20 : 10}.0\\sMBrefuses writes6000$`)).waitFor();
}

async function prefixes(page) {
  const keys = ['shop:order:1', 'shop:open', Buffer.from('raw\xff:a:1', 'latin1'), `${MARKUP}[1]:a`, ...numbers(20).map((i) => `app${i}:a`)];
  await Promise.all(keys.map((key) => admin.set(key, 1)));
  await page.getByRole('button', { name: 'Measure again' }).click();
  await page.locator('#prefixes').getByText(/^84 keys with/).waitFor();
  assert.deepEqual([(await prefixNames(page)).length, (await prefixNames(page))[0]], [15, 'shop:']);
  await page.getByRole('button', { name: 'More prefixes' }).click();
  await row(page, 'prefixes', '').nth(22).waitFor();

  await page.getByRole('link', { name: 'shop:', exact: true }).click();
  await row(page, 'prefixes', /^shop:cart:60[\d.]+ KB$/).waitFor();
  assert.deepEqual([(await prefixNames(page)).sort(), new URL(page.url()).hash], [['shop:cart:', 'shop:order:', 'the remaining keys'], '#usage?prefix=shop:']);
  await page.getByRole('link', { name: 'All keys' }).click();
  await page.locator('#prefixes').getByText(/^84 keys with/).waitFor();

  // A prefix is any bytes, and its wildcards are letters.
  await page.goto(`${process.env.HTTP_URL}/#usage?prefix=raw%ff:`);
  await row(page, 'prefixes', '"raw\\xff:a:"').waitFor();
  await page.goto(`${process.env.HTTP_URL}/#usage?prefix=${MARKUP}[1]:`);
  await page.getByRole('link', { name: 'List these keys' }).click();
  await page.getByRole('link', { name: `${MARKUP}[1]:a` }).waitFor();
  await openView(page, 'usage');
}

// Without shards a node counts only its own clients, and links to the other members.
async function users(page, open) {
  await addUser('batch:nightly', '~shop:* +@all');
  const batch = new Redis({ port, host: '127.0.0.1', username: 'batch:nightly', password: 'secret' });
  await assert.rejects(batch.get('forbidden'), /NOPERM/);
  await admin.slowlog('RESET');
  await batch.eval('for i = 1, 1e7 do end return redis.call("SET", KEYS[1], 1)', 1, 'shop:report');
  const slow = row(page, 'slowest', /for i = 1, 1e7.*batch:nightly127\.0\.0\.1:\d+/).first();
  await slow.waitFor();
  await slow.locator('.address').first().evaluate((each) => getSelection().selectAllChildren(each));
  await refreshes(page);
  assert.match(await page.evaluate(() => getSelection().toString()), /^127\.0\.0\.1:\d+$/);

  const counting = shape === 'members' ? await open({ at: await page.locator('#users a').first().evaluate((link) => link.href) }) : page;
  await row(counting, 'users', /^batch:nightly1.*\/s.* in all1$/).waitFor();
  await page.locator('#users', { hasText: shape === 'shards' ? 'clients of all nodes' : 'clients of this node' }).waitFor();
  batch.disconnect();
}

// A node times few of the fast commands, so the counters are made up here.
async function smallLoads(page) {
  const cellsOf = (now, before) => page.evaluate(
    (loads) => [...userRow(...loads, 4).cells].slice(2, 4).map((cell) => cell.textContent.replaceAll('\u00a0', ' ')),
    [now, before].map(([commands, usec]) => ({ name: 'web', connections: '1', commands, usec, bytes_in: '0', bytes_out: '0', refused: '0' })));
  assert.deepEqual(await cellsOf(['160', '580'], ['32', '580']), ['32/s160 in all', 'no sample580 µs in all']);
  assert.deepEqual(await cellsOf(['1', '0'], ['0', '0']), ['< 1/s1 in all', 'no sampleno sample yet']);
  assert.deepEqual(await cellsOf(['32', '580'], ['32', '580']), ['0/s32 in all', '0 µs/s580 µs in all']);

  const note = "(write of user web at node a:1, through another shard's balancer port)";
  assert.equal(await page.evaluate((last) => slowCommand(['EVAL', last], false)[1].textContent, note), "write, through another shard's balancer port");
}

async function hotKeys(page) {
  // The application sends all the time, so its commands are in the recording however late that begins.
  let isSending = true;
  const sending = (async () => {
    while (isSending) {
      await Promise.all(numbers(20).map((i) => admin.get(i === '0' ? 'shop:open' : 'shop:cart:7')));
    }
  })();
  await page.getByRole('button', { name: 'Record for 10 seconds' }).click();
  const hottest = page.locator('#hot-keys table').last().locator('tbody tr:first-child', { hasText: 'shop:cart:7' });
  await hottest.waitFor();
  isSending = false;
  await sending;
  await page.getByText(/Recorded for 10 seconds/).waitFor();

  // A recording that somebody else has begun can be stopped here.
  await admin.call('HOTKEYS', 'START', 'METRICS', 1, 'NET');
  await admin.get('shop:cart:7');
  await page.getByRole('button', { name: 'Stop' }).click();
  await page.getByText(/Recorded for/).waitFor();
  assert.deepEqual(await page.locator('#hot-keys th').allTextContents(), ['Key', 'Traffic', 'Share']);
  await hottest.getByRole('link').click();
  await page.locator('#value', { hasText: /1,000\sbytes/ }).waitFor();
  await openView(page, 'usage');
}

async function rights(_, open) {
  await addUser('monitor', '+info');
  await admin.acl('LOG', 'RESET');
  const page = await open({ at: `${process.env.HTTP_URL}/#usage`, ...asUser('monitor') });
  await row(page, 'namespaces', 'shop').waitFor();
  for (const command of ['MEMORY PREFIXES', 'HOTKEYS GET', 'SLOWLOG GET']) {
    await page.getByText(`that needs the permission for ${command}.`).waitFor();
  }
  assert.equal(await page.locator('#usage-view button:visible').count(), 0);
  if (shape === 'alone') {
    assert.deepEqual(await admin.acl('LOG'), [], 'the page has tried a forbidden command');
  }
  await page.close();
}

withBrowser(async (open) => {
  const page = await open();
  await openView(page, 'usage');
  for (const part of [namespaces, prefixes, users, smallLoads, hotKeys, rights]) {
    await part(page, open);
    assert.equal(await page.locator('i').count(), 0, `markup after ${part.name}`);
  }
  for (const width of [320, 760, 1280]) {
    await page.setViewportSize({ width, height: 720 });
    assert.ok(await page.evaluate(() => document.documentElement.scrollWidth <= innerWidth), `too wide for ${width}`);
  }
  admin.disconnect();
});
