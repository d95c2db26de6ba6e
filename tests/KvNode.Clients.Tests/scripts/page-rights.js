'use strict';

// People with few permissions get the reason for each missing part, and the rest of the page. The node's settings for HTTP forbid SLOWLOG and CLIENT.
//   HTTP_URL=http://127.0.0.1:PORT node page-rights.js

const assert = require('node:assert');
const { send, showValue, withBrowser } = require('./browser');

withBrowser(async (open) => {
  const openAs = async (name, rules) => {
    await send('ACL', 'SETUSER', name, 'on', '>secret', ...rules.split(' '));
    return open({ expectsRefusals: true, extraHTTPHeaders: { Authorization: `Basic ${btoa(`${name}:secret`)}` } });
  };
  for (const name of ['mine', 'other']) {
    await send('JSON.SET', `${name}:0`, '$', '{"n":42}');
    await send('FT.CREATE', name, 'ON', 'JSON', 'PREFIX', 1, `${name}:`, 'SCHEMA', '$.n', 'NUMERIC');
  }
  await send('MSET', ...Array.from({ length: 29 }, (_, i) => [`mine:${i + 1}`, 'x']).flat());
  await send('COPY', 'mine:0', 'mine:0', 'DB', 1);

  let page = await openAs('app', '~mine:* +@all -@dangerous -json.debug');
  await page.getByText(/You may not see the members.*'info'/).waitFor();
  await page.getByText(/You may not see the load.*latency/).waitFor();
  await page.locator('#indexes tr', { hasText: /mineready1 document/ }).waitFor();
  await page.locator('#indexes tr', { hasText: /otherYou may not see this index/ }).waitFor();
  await page.getByRole('button', { name: 'More keys' }).click();
  await page.getByRole('link', { name: /other:0 no\saccess/ }).waitFor();
  await page.waitForFunction(() => document.querySelectorAll('#keys li').length === 31);
  await showValue(page, 'other:', 'You may not see this value');
  await showValue(page, 'mine:', '"n": 42');
  await page.close();

  page = await openAs('monitor', '+info');
  await page.getByText('One member').waitFor();
  await page.getByText('You may not see the slow commands: SLOWLOG is not allowed over HTTP').waitFor();
  await page.getByText(/You may not see the indexes.*ft._list/i).waitFor();
  await page.getByText(/You may not see the keys.*'scan'/).waitFor();
  await page.getByLabel('Database').selectOption('1');
  await page.getByText(/the keys: .*SELECT 1/).waitFor();
});
