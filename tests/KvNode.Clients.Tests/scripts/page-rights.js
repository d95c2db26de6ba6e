'use strict';

// People with few permissions are offered only what they may do. The node's settings for HTTP forbid SLOWLOG and CLIENT.
//   HTTP_URL=http://127.0.0.1:PORT node page-rights.js

const assert = require('node:assert');
const { asUser, openView, send, showValue, withBrowser } = require('./browser');

const tabs = (page) => page.locator('nav a:visible').allTextContents();

withBrowser(async (open) => {
  const openAs = async (name, rules) => {
    await send('ACL', 'SETUSER', name, 'on', '>secret', ...rules.split(' '));
    const page = await open(asUser(name));
    await page.getByText(`User ${name}`, { exact: true }).waitFor();
    return page;
  };
  for (const name of ['mine', 'other']) {
    await send('JSON.SET', `${name}:0`, '$', '{"n":42}');
    await send('FT.CREATE', name, 'ON', 'JSON', 'PREFIX', 1, `${name}:`, 'SCHEMA', '$.n', 'NUMERIC');
  }
  await send('MSET', ...Array.from({ length: 29 }, (_, i) => [`mine:${i + 1}`, 'x']).flat());
  await send('COPY', 'mine:0', 'mine:0', 'DB', 1);

  let page = await openAs('monitor', '+info');
  await page.getByText('One member').waitFor();
  await page.getByText('You may not see: load (LATENCY TIMELINE), slow commands (SLOWLOG GET), indexes (FT._LIST).').waitFor();
  assert.deepEqual(await tabs(page), ['Cluster', 'Usage', 'Console']);
  assert.deepEqual(await page.locator('main h2:visible').allTextContents(), ['Members', 'This node', 'Events in the cluster']);
  assert.equal(await page.locator(':is(button, input, select):visible').count(), 0);
  await openView(page, 'console');
  assert.equal(await page.getByLabel('Database').isVisible(), false);
  assert.deepEqual(await send('ACL', 'LOG'), [], 'the page has tried a forbidden command');

  // A link opens a view that is not offered. New rights show without a reload.
  await page.goto(`${process.env.HTTP_URL}/#db=1&key=mine:0`);
  await page.getByText('You may not list the keys').waitFor();
  await page.getByText(/this value: .*'select'/).waitFor();
  await send('ACL', 'SETUSER', 'monitor', '~*', '+@read', '+select');
  await page.getByRole('link', { name: 'mine:0' }).waitFor();
  await page.close();

  page = await openAs('app', '%R~mine:* ~mine:1 +@all -@dangerous -json.debug');
  await page.getByRole('button', { name: 'More keys' }).click();
  await page.locator('#keys li', { hasText: /other:0no\saccess/ }).waitFor();
  assert.deepEqual([await page.locator('#keys li').count(), await page.locator('#keys a').count()], [31, 30]);
  const deletions = page.getByRole('button', { name: 'Delete' });
  await showValue(page, 'mine:', '"n": 42');
  assert.equal(await deletions.count(), 0);
  await showValue(page, 'mine:1', 'string');
  assert.equal(await deletions.count(), 1);
  await page.goto(`${process.env.HTTP_URL}/#key=other:0`);
  await page.getByText('You may not see this value').waitFor();

  await openView(page, 'cluster');
  await page.getByText(/You may not see: members and events \(INFO\), load/).waitFor();
  await page.locator('#indexes tr', { hasText: /mineready1 document/ }).waitFor();
  await page.locator('#indexes tr', { hasText: /otherYou may not see this index/ }).waitFor();
  await page.close();

  page = await openAs('<i>x</i>', '+ping');
  await page.getByLabel('Command', { exact: true }).waitFor();
  assert.deepEqual([await tabs(page), await page.locator('i').count()], [['Console'], 0]);
});
