'use strict';

// A person at the page: clicks in a real browser.
//   HTTP_URL=http://127.0.0.1:PORT node page.js ADDRESS-OF-AN-EMPTY-NODE ITS-PID

const assert = require('node:assert');
const { asUser, openView, showValue, withBrowser } = require('./browser');

const [joining, pid] = process.argv.slice(2);

async function visit(open) {
  const page = await open();
  await page.getByText('One member').waitFor();

  await page.locator('#facts', { hasText: /Last backup.* ago, on this node's disk/ }).waitFor();

  // The node has kept the writes from before the page was opened.
  await page.locator('#writes-chart path.second[d*=M]').waitFor({ state: 'attached' });
  await page.locator('#writes-stages', { hasText: 'log-sync' }).waitFor();
  assert.match(await page.locator('#charts').innerText(), /p50[^]*p99[^]*ms[^]*now/);

  // Keys by prefix, page by page, with the keyboard only.
  await page.getByRole('link', { name: 'Keys' }).press('Enter');
  await page.getByLabel('Prefix or pattern').fill('user:');
  await page.keyboard.press('Enter');
  await page.getByRole('link', { name: 'user:10 string' }).waitFor();
  assert.equal(await page.locator('#keys li').count(), 20);
  await page.getByRole('button', { name: 'More keys' }).press('Enter');
  await page.waitForFunction(() => document.querySelectorAll('#keys li').length === 30);

  // A value of each type. Nothing in a value is taken for a part of the page.
  const show = (key, text) => showValue(page, key, text);
  await show('a string', '<img src=x onerror=document.title=1>');
  await show('a hash', 'yellow');
  await show('a list', 'last');
  await show('a set', 'member');
  await show('a zset', '2.5');
  await show('a stream', 'field: value');
  await show('a\\[b]\\*', 'expires');

  // Keys that are not UTF-8, on both sides of the end of a page. A byte order mark belongs to its key.
  await show('raw:', 'number 0');
  await page.getByRole('button', { name: 'More keys' }).click();
  await page.getByRole('link', { name: '"raw:\\x98" string' }).click();
  await page.locator('#value').getByText('number 24').waitFor();
  assert.equal(await page.locator('#keys li').count(), 25);
  await show('\ufeffmarked', 'behind a mark');

  // The first part of a long text ends within a character.
  await show('long', 'x\u00e9\u00e9');

  await openView(page, 'cluster');

  // The test's own INFO at the start may have been slow. With the threshold 0 every command is, and only the page sends any.
  const send = async (path) => assert.ok(await page.evaluate(async (path) => (await fetch(path)).ok, path), path);
  await send('CONFIG/SET/slowlog-log-slower-than/-1');
  await send('SLOWLOG/RESET');
  await send('CONFIG/SET/slowlog-log-slower-than/0');
  await send('ECHO/somebody');
  await page.locator('#slow', { hasText: 'ECHO somebody' }).waitFor();
  assert.doesNotMatch(await page.locator('#slow').innerText(), /INFO|SETNAME|SLOWLOG|TIMELINE/);
  await send('CONFIG/SET/slowlog-log-slower-than/10000');

  // Another member joins, leads, and is removed.
  await page.getByLabel('Address of an empty node').fill(joining);
  await page.getByRole('button', { name: 'Add a member' }).click();
  await page.getByRole('button', { name: 'Cancel' }).click();
  assert.equal(await page.locator('#members tr').count(), 1);
  await page.getByRole('button', { name: 'Add a member' }).click();
  await page.locator('#question-yes').click();
  const other = page.locator('#members tr', { hasText: joining });
  await other.getByText(/uses.*free/).waitFor();
  await other.getByText('<b>west</b>').waitFor();
  await page.locator('#members tr', { hasText: /east.*this\snode/ }).waitFor();

  // A user who may only look gets no buttons.
  await send('ACL/SETUSER/monitor/on/>secret/%2Binfo');
  const monitor = await open(asUser('monitor'));
  await monitor.locator('#members tr', { hasText: joining }).waitFor();
  assert.equal(await monitor.locator('#members-section button:visible').count(), 0);
  await monitor.close();

  // No address breaks, however narrow the window is.
  for (const width of [280, 760, 1000, 1280]) {
    await page.setViewportSize({ width, height: 720 });
    const lines = await page.evaluate(() => [...document.querySelectorAll('.address')].map((each) => each.offsetHeight / parseFloat(getComputedStyle(each).fontSize)));
    assert.ok(lines.length > 1 && Math.max(...lines) < 2, `${lines} at ${width}`);
  }

  // With KVNODE_STALLS, the end of each stall sends SIGCONT.
  const freezing = setInterval(() => process.kill(pid, 'SIGSTOP'), 20);
  await other.getByText('does not answer').waitFor();
  clearInterval(freezing);
  process.kill(pid, 'SIGCONT');
  await page.getByText(/Two voters|This node follows/).waitFor();
  if (await page.getByText('This node follows').isVisible()) {
    // The frozen member has cost the leader its majority, and has won the election.
    await page.locator('#members tr', { hasText: 'this node' }).getByRole('button', { name: 'Make leader' }).click();
    await page.locator('#question-yes').click();
  }

  for (let tries = 3; tries > 0; tries--) {
    await other.getByRole('button', { name: 'Make leader' }).click();
    await page.locator('#question-yes').click();

    // On a busy machine the other may not take over in time. Then a person tries again.
    const follows = page.getByText(`This node follows ${joining}`).waitFor({ timeout: 20000 });
    if (await follows.then(() => true, () => false)) break;
  }
  await page.getByText(`This node follows ${joining}`).waitFor();
  await other.getByRole('button', { name: 'Remove' }).click();
  await page.locator('#question-yes').click();
  await page.getByText('One member').waitFor();
  await page.getByText('now', { exact: false }).first().waitFor();
}

withBrowser(visit);
