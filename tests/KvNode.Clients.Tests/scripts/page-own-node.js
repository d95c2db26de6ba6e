'use strict';

// The page keeps the focus and the selection while it refreshes. Then its own node is removed, and the node of the next page is killed.
//   HTTP_URL=http://127.0.0.1:PORT node page-own-node.js ADDRESSES-OF-FOUR-MEMBERS... PID-OF-THE-SECOND
// The first member has HTTP_URL, and only the last one has no HTTP port.

const assert = require('node:assert');
const { confirm, refreshes, send, withBrowser } = require('./browser');

const [first, second, third, fourth, pid] = process.argv.slice(2);

const row = (page, address) => page.locator('#members tr', { hasText: address });
const selection = (page) => page.evaluate(() => getSelection().toString());

async function focusAndSelection(page) {
  await send('FEED', 'CREATE', 'changes', 'user:');
  await send('CONFIG', 'SET', 'slowlog-log-slower-than', 0);
  await send('ECHO', 'slow');
  await send('CONFIG', 'SET', 'slowlog-log-slower-than', -1);

  const button = await row(page, third).getByRole('button', { name: 'Remove' }).elementHandle();
  await button.focus();
  await refreshes(page);
  assert.ok(await button.evaluate((each) => each === document.activeElement && each.isConnected));

  // Each write changes the figures beside the selected text.
  for (const part of ['#members .address', '#state', '#facts dd', '#events td', '#slow td', '#feeds .mono', '#rate-chart text']) {
    await page.locator(part).first().evaluate((each) => getSelection().selectAllChildren(each));
    const text = await selection(page);
    await send('SET', 'user:1', part);
    await refreshes(page);
    assert.deepEqual([text !== '', await selection(page)], [true, text], part);
  }

  // A new event pushes the selected one down.
  await page.locator('#events td').first().evaluate((each) => getSelection().selectAllChildren(each));
  const text = await selection(page);
  await send('RAFT', 'COMPACT');
  await page.locator('#events tr', { hasText: 'compacted' }).waitFor();
  assert.equal(await selection(page), text);
}

async function removal(page) {
  await row(page, first).getByRole('button', { name: 'Remove' }).click();
  await confirm(page);
  await page.locator('#state', { hasText: 'This node was removed from the cluster' }).waitFor();
  await row(page, first).getByText(/this\snode,\sremoved/).waitFor();
  assert.equal(await page.locator('#members-section button:visible').count(), 0);

  // A page that opens now has no earlier table.
  await page.reload();
  await page.locator('#state', { hasText: 'This node was removed from the cluster' }).locator('a', { hasText: second }).click();
  await row(page, second).getByText(/^this\snode$/).waitFor();
}

async function death(page) {
  await row(page, first).waitFor({ state: 'detached' });
  process.kill(Number(pid), 'SIGKILL');
  await page.getByText(/This table is old: it is from \d{4}-/).waitFor();
  assert.match(await row(page, second).textContent(), /was (leader|follower)this\snode,\sdoes\snot\sanswer/);
  assert.match(await row(page, fourth).textContent(), /no HTTP port/);
  assert.deepEqual([await page.locator('#members-section button:visible').count(), await page.locator('#state a').allTextContents()], [0, [third]]);
  await row(page, third).getByRole('link', { name: 'Open its page' }).click();
  await row(page, third).getByText(/^this\snode$/).waitFor();
}

withBrowser(async (open) => {
  const page = await open({ expectsFailures: true });
  for (const part of [focusAndSelection, removal, death]) {
    await part(page);
  }
});
