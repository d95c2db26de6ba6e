'use strict';

// A person is at the second of two shards with spread-keys. The indexes and the further databases are at the first one.
//   HTTP_URL=http://127.0.0.1:PORT node page-anchor.js

const assert = require('node:assert');
const { confirm, openView, replyTo, search, showValue, withBrowser } = require('./browser');

async function indexes(page, open) {
  assert.equal(await replyTo(page, 'HSET item:1 colour red'), '(integer) 1');
  assert.equal(await replyTo(page, 'FT.CREATE items ON HASH PREFIX 1 item: SCHEMA colour TAG'), 'OK');
  const other = await open();
  await other.locator('#indexes tr', { hasText: /itemsready1 document/ }).waitFor();
  await other.close();
}

// Only database 0 has spread keys.
async function slots(page) {
  for (const [database, home] of [['0', /slot\s15495\sof\sshard/], ['2', /at\sthe\sanchor\sshard/]]) {
    assert.equal(await replyTo(page, `SELECT ${database}`), 'OK');
    assert.equal(await replyTo(page, `SET session:{a} "in ${database}"`), 'OK');
    await showValue(page, 'session:', `in ${database}`);
    await page.locator('#value').getByText(home).waitFor();
  }
}

// A new page has not heard of database 2 from the console.
async function anchor(_, open) {
  const page = await open();
  await page.locator('#shards tr', { hasText: 'anchor' }).waitFor();
  assert.doesNotMatch(await page.locator('#shards').innerHTML(), /\b16384\b/);
  await openView(page, 'keys');
  await page.getByLabel('Database', { exact: true }).selectOption('2');
  await showValue(page, 'session:', 'in 2');
  await page.close();
}

// The shards refuse a PDEL of keys that are spread over them.
async function spreadDeletion(page) {
  assert.equal(await replyTo(page, 'SELECT 0'), 'OK');
  for (const tag of 'bcd') {
    assert.equal(await replyTo(page, `SET session:{${tag}} 1`), 'OK');
  }
  assert.match(await replyTo(page, 'PDEL session:*'), /CROSSSLOT/);
  await search(page, 'session:');
  await page.getByRole('button', { name: 'Delete all' }).click();
  await page.getByText('Delete 4 keys that match session:* in database 0 in all shards?').waitFor();
  await confirm(page);
  await page.getByText('4 keys are deleted.').waitFor();
  assert.equal(await replyTo(page, 'KEYS *'), '1) "item:1"');
}

withBrowser(async (open) => {
  const page = await open();
  for (const part of [indexes, slots, anchor, spreadDeletion]) {
    await part(page, open);
  }
});
