'use strict';

// A person at a follower's page sees what has happened at the other members: a backup, a repair, a compaction, joins, elections and a loss.
//   HTTP_URL=http://127.0.0.1:PORT node page-events.js LEADER REPAIRED-MEMBER THIS-FOLLOWER PID-OF-THE-REPAIRED

const assert = require('node:assert');
const { send, withBrowser } = require('./browser');

const [first, repaired, own, pid] = process.argv.slice(2);

withBrowser(async (open) => {
  const page = await open();
  const event = (text) => page.locator('#events tr', { hasText: text }).first().waitFor({ state: 'attached' });
  await page.locator('#facts', { hasText: new RegExp(`Last backup.* ago, on the disk of ${first}`) }).waitFor();

  // This node has joined after the first two events.
  await event(`${first} became the leader of term`);
  await event(`${repaired} joined.`);
  await event(`${own} joined.`);
  await event(`${repaired} repaired its store`);
  await event(new RegExp(`${first} compacted its store from [\\d.]+\\s.?B to [\\d.]+\\s.?B`));

  await send('RAFT', 'TRANSFER', own);
  await event(`${own} became the leader of term`);
  process.kill(Number(pid), 'SIGKILL');
  await event(`${repaired} stopped answering.`);
  await send('RAFT', 'SERVER', 'REMOVE', repaired);
  await page.locator('#events tr:first-child', { hasText: `${repaired} was removed.` }).waitFor();
  assert.equal(await page.locator('#events tr:visible').count(), 6);
  await page.getByRole('button', { name: 'Earlier events' }).click();
  const texts = await page.locator('#events tr:visible td:first-child').allTextContents();
  assert.deepEqual(texts.filter((text) => /joined|repair/.test(text)), [`${repaired} repaired its store from another member.`, `${own} joined.`, `${repaired} joined.`]);

  // Other files fill three quarters of one disk, and the node itself nearly all of the other.
  const GB = 1024 ** 3;
  const disks = [`disk_used=${GB / 128},disk_free=${25 * GB},disk_size=${100 * GB}`, `disk_used=${95 * GB},disk_free=${5 * GB},disk_size=${100 * GB}`];
  await page.route(/pipeline/, async (route) => {
    const replies = await (await route.fetch()).json();
    const left = [...disks];
    for (const reply of replies.filter(({ result }) => typeof result === 'string' && result.startsWith(btoa('# Serv')))) {
      reply.result = btoa(atob(reply.result).replace(/disk_used=\d+,disk_free=\d+,disk_size=\d+,last_backup_time=\d+/g, () => left.shift()));
    }
    await route.fulfill({ json: replies });
  });
  const shareOf = (text) => page.locator('#members .gauge', { hasText: text }).locator('.bar > span').evaluate((part) => Math.round(parseFloat(part.style.width)));
  assert.deepEqual([await shareOf(/uses\s8.0\sMB,\s25.0\sGB\sfree$/), await shareOf(/disk\s95\s%\sfull/)], [0, 95]);

  // Silent members do not tell of their backups.
  await page.locator('#facts', { hasText: /Last backupnot known for/ }).waitFor();
  await page.unrouteAll({ behavior: 'wait' });
});
