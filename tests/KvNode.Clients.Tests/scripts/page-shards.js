'use strict';

// A person watches a slow move between two shards at the target's page. Then the source dies.
//   HTTP_URL=http://127.0.0.1:PORT node page-shards.js PID-OF-THE-SOURCE

const { withBrowser } = require('./browser');

async function visit(open) {
  const page = await open();
  const source = page.locator('#shards tr', { hasText: '0-16383' });
  await source.filter({ hasText: /ok.*16,384\sslots.*100\skeys,\s[\d.]+\s[KM]?B.*no backup.*leader,\s[\d.]+\s.B\sfree/ }).waitFor();
  await page.locator('#moves', { hasText: /Slots 0-9999 move from shard \w+ to \w+: copying.*\d+\s%/ }).waitFor();
  process.kill(Number(process.argv[2]), 'SIGKILL');
  await source.filter({ hasText: /down.*no leader of shard \w+ answers/ }).waitFor();
}

withBrowser(visit);
