'use strict';

// Runs the suite in Vitest. Its own command cannot: the package lacks the file that the command starts.
const assert = require('assert');
const { createRequire } = require('module');

async function main() {
  const ofSuite = createRequire(require.resolve('@langchain/langgraph-checkpoint-validation/package.json'));
  const { startVitest } = await import(ofSuite.resolve('vitest/node'));
  const vitest = await startVitest('test', [], {
    root: process.env.CLIENTS,
    dir: __dirname,
    config: false,
    watch: false,
    globals: true,
    reporters: ['dot'],
    testTimeout: 0,
    hookTimeout: 0,
    env: { REDIS_URL: `redis://127.0.0.1:${process.argv[2]}` },
  });
  const passed = vitest.state.getTestModules().flatMap(({ children }) => [...children.allTests('passed')]);
  assert.strictEqual(passed.length, 718);
}

main();
