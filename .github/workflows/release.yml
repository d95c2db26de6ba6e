name: Release

on:
  push:
    tags: ["v[0-9]*"]

permissions:
  contents: read

jobs:
  test:
    uses: ./.github/workflows/ci.yml

  packages:
    uses: ./.github/workflows/job.yml
    with:
      name: dist
      minutes: 120
      command: .ci/dist.sh "$GITHUB_REF_NAME" packages --pull
      keep: artifacts/dist

  draft:
    needs: [test, packages]
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v7
        with:
          name: dist
          path: artifacts/dist
      - run: .ci/dist.sh "$GITHUB_REF_NAME" checksums
      - run: gh release create "$GITHUB_REF_NAME" artifacts/dist/* --draft --verify-tag --title "$GITHUB_REF_NAME" --notes-file artifacts/notes.md
        env:
          GH_TOKEN: ${{ github.token }}
