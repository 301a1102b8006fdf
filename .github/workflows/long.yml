# SPDX-License-Identifier: Apache-2.0
name: long tier

on:
  schedule:
    - cron: "23 1 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  long:
    name: ${{ matrix.jobs }}
    runs-on: ubuntu-latest
    timeout-minutes: 360
    # The scripts install Debian packages, and some tests create network namespaces.
    container:
      image: golang:1.27
      options: --privileged --init
    strategy:
      fail-fast: false
      matrix:
        jobs: ["^check/", "^portals/", "^test/", "^suite/", "^step/", "^[^/]*$"]
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # tests build the last release
      - uses: actions/setup-node@v6
        with:
          node-version-file: .node-version
      - run: git config --global --add safe.directory '*'
      - run: .ci/long '${{ matrix.jobs }}'
      - uses: actions/upload-artifact@v6
        if: always()
        with:
          name: logs-${{ strategy.job-index }}
          path: |
            results/test-long/*/seed
            results/test-long/*/*.log
