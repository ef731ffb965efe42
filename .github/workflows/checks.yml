# Runs the targets of some kinds in .ci/checks, each in a job of its own, and make test-all on the last two releases of Go.
name: Checks

on:
  workflow_call:
    inputs:
      kinds:
        description: The kinds of targets, separated by spaces.
        type: string
        required: true
      seed:
        description: The seed of the property tests. With 0, each draws a new one.
        type: string
        required: true

permissions:
  contents: read

jobs:
  list:
    runs-on: ubuntu-latest
    timeout-minutes: 5
    outputs:
      checks: ${{ steps.list.outputs.checks }}
    steps:
      - uses: actions/checkout@v6
      # The budgets are for a warm cache. The time limit also allows for compiling, and for a slower machine.
      - id: list
        env:
          KINDS: ${{ inputs.kinds }}
        run: |
          checks=$(jq --null-input --raw-input --compact-output '[
            inputs | [scan("\\S+")] | select(.[0] != "#" and (.[1] | IN(env.KINDS | splits(" "))))
            | {target: .[0], timeout: (20 + 2 * (.[2] | tonumber))}
          ]' .ci/checks)
          echo "checks=$checks" >>"$GITHUB_OUTPUT"

  run:
    name: ${{ matrix.target }}
    needs: list
    strategy:
      fail-fast: false
      matrix:
        include: ${{ fromJSON(needs.list.outputs.checks) }}
    runs-on: ubuntu-latest
    timeout-minutes: ${{ matrix.timeout }}
    env:
      RAPID_SEED: ${{ inputs.seed }}
      TARGET: ${{ matrix.target }}
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0 # The pins, the API check and the install tests read earlier commits.
      - uses: actions/setup-go@v6
        with:
          go-version: "1.26" # With go-version-file, it would be the first patch, which go.mod names.
          check-latest: true # Without it, a patch in the runner's cache would do.
          cache-dependency-path: "**/go.sum"
      - uses: mamba-org/setup-micromamba@v2 # It installs MongoDB, SeaweedFS, MinIO, the AWS CLI, and other versions of PostgreSQL.
        with:
          init-shell: none
      # As root, to install packages and to cut the power of disks.
      - run: sudo --preserve-env env "PATH=$PATH" .ci/run "$TARGET"

  go:
    name: test (${{ matrix.go }} Go)
    strategy:
      fail-fast: false
      matrix:
        go: [oldstable, stable]
    runs-on: ubuntu-latest
    timeout-minutes: 35
    env:
      RAPID_SEED: ${{ inputs.seed }}
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0
      - uses: actions/setup-go@v6
        with:
          go-version: ${{ matrix.go }}
          cache-dependency-path: "**/go.sum"
      - run: make test-all
