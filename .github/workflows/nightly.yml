name: Nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  check-all:
    strategy:
      fail-fast: false
      matrix:
        target: [check, check-long, mutants] # The parts of make check-all. A job may take six hours.
    runs-on: ubuntu-latest
    timeout-minutes: 360
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0 # The API check and the install tests read earlier commits.
      - uses: actions/setup-go@v6
        with:
          go-version-file: go.mod
          cache-dependency-path: "**/go.sum"
      - uses: mamba-org/setup-micromamba@v2 # .ci/run installs MongoDB with it.
        with:
          init-shell: none
      # As root, to install packages and to cut the power of disks.
      - run: sudo --preserve-env env "PATH=$PATH" .ci/run ${{ matrix.target }}
