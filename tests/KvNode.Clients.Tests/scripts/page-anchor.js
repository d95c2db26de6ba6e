'use strict';

// A person is at the second of two shards with spread-keys. The indexes and the further databases are at the first one.
//   HTTP_URL=http://127.0.0.1:PORT node page-anchor.js

const assert = require('node:assert');
const { replyTo, showValue, withBrowser } = require('./browser');

async function indexes(page, open) {
  assert.equal(await replyTo(page, 'HSET item:1 colour red'), '(integer) 1');
  assert.equal(await replyTo(page, 'FT.CREATE items ON HASH PREFIX 1 item: SCHEMA colour TAG'), 'OK');
  const other = await open();
  await other.locator('#indexes tr', { hasText: /itemsready1 document/ }).waitFor();
  await other.close();
}

// Only database 0 has spread keys.
async function slots(page) {
  for (const [database, slot] of [['0', 15495], ['2', 16384]]) {
    assert.equal(await replyTo(page, `SELECT ${database}`), 'OK');
    assert.equal(await replyTo(page, `SET session:{a} "in ${database}"`), 'OK');
    await showValue(page, 'session:', `in ${database}`);
    await page.locator('#value').getByText(new RegExp(`slot\\s${slot}\\sof\\sshard`)).waitFor();
  }
}

withBrowser(async (open) => {
  const page = await open();
  for (const part of [indexes, slots]) {
    await part(page, open);
  }
});
