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
        stage: [ci, clients, containers, rehearsal, portable, release]
    uses: ./.github/workflows/job.yml
    with:
      name: ${{ matrix.stage }}
      command: .ci/run ${{ matrix.stage }}

  # These systems have only the SDK. The tests start nodes through the library, and need no tool of Linux.
  system:
    strategy:
      fail-fast: false
      matrix:
        runner: [windows-latest, macos-latest]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/setup-dotnet@v5
        with:
          global-json-file: global.json
      - run: dotnet run --project src/KvNode.Server --configuration Release -- --version
      - run: dotnet run --project tests/KvNode.AnySystem.Tests --configuration Release
