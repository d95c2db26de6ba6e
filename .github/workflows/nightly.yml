name: Nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  test:
    strategy:
      fail-fast: false
      matrix:
        job: [seeds, simulation, stalls, soaks, upgrades, trial, days, portable, vm, arm64]
    uses: ./.github/workflows/job.yml
    with:
      name: ${{ matrix.job }}
      command: .ci/nightly.sh ${{ matrix.job }}
      minutes: 330
      keep: |
        artifacts/nightly.log
        artifacts/soak
        artifacts/test
        artifacts/vm/**/*.log

  # An emulator on x86-64 keeps that processor's memory order, so only real hardware can show a missing barrier.
  arm64-hardware:
    uses: ./.github/workflows/job.yml
    with:
      name: arm64-hardware
      runner: ubuntu-24.04-arm
      command: .ci/run ci
      minutes: 120
