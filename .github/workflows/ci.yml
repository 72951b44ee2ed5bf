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
        suite: [short, integration 1/4, integration 2/4, integration 3/4, integration 4/4]
    uses: ./.github/workflows/suite.yml
    with:
      suite: ${{ matrix.suite }}

  pack:
    runs-on: ubuntu-latest
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-node@v6
        with:
          node-version: 24
      - run: npm ci && npm pack . ./quorate-client && npm run sbom
      - uses: actions/upload-artifact@v6
        with:
          name: packages
          path: |
            quorate-*.tgz
            quorate.cdx.json
          if-no-files-found: error

  smoke:
    needs: pack
    strategy:
      fail-fast: false
      matrix:
        os: [ubuntu-latest, macos-latest, windows-latest]
        node: [22, 24]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-node@v6
        with:
          node-version: ${{ matrix.node }}
      - uses: actions/download-artifact@v7
        with:
          name: packages
          path: packages
      - run: node test/pack/smoke.ts packages
