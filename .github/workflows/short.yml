# SPDX-License-Identifier: Apache-2.0
name: short tier

on:
  push:
  pull_request:

permissions:
  contents: read

jobs:
  short:
    runs-on: ubuntu-latest
    timeout-minutes: 120
    # The script installs Debian packages, and some tests create network namespaces.
    container:
      image: golang:1.27
      options: --privileged --init
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # the API is compared with every release
      - uses: actions/setup-node@v6
        with:
          node-version-file: .node-version
      - run: git config --global --add safe.directory '*'
      - run: .ci/run
