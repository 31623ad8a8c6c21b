# This workflow passes actionlint, but has not run on GitHub yet.
name: release-check

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_call: # release.yml runs it for a tag
  workflow_dispatch:

permissions:
  contents: read

jobs:
  release-check:
    runs-on: ubuntu-24.04
    container: { image: "golang:1.26-bookworm", options: --privileged --init }
    timeout-minutes: 300
    env:
      ACCEPT_EULA: ${{ vars.ACCEPT_EULA }}
      REQUIRE_ALL_SUITES: "1" # a suite that cannot be installed fails the job
    steps:
      - uses: actions/checkout@v5
        with: { fetch-depth: 0 } # tests build earlier releases
      - uses: actions/setup-node@v5
        with: { node-version: 22 }
      - uses: mamba-org/setup-micromamba@v2 # for Valkey, Kubernetes and .NET
        with: { init-shell: none }
      - uses: dtolnay/rust-toolchain@stable # for the Rust driver
      - name: make release-check
        run: chown -R root:root . && .ci/run release-check
