name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:

permissions:
  contents: read

jobs:
  test:
    strategy:
      fail-fast: false
      matrix:
        # Together they are "./test.sh all".
        stage: [ci, clients, containers, rehearsal, release]
    uses: ./.github/workflows/job.yml
    with:
      name: ${{ matrix.stage }}
      command: .ci/run ${{ matrix.stage }}
