name: Nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  # The long checks include the oldest and the newest supported PostgreSQL.
  check-all:
    uses: ./.github/workflows/checks.yml
    with:
      kinds: first main check background release long
      seed: "0"

  vuln:
    runs-on: ubuntu-latest
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v6
      - uses: actions/setup-go@v6
        with:
          go-version: "1.26"
          check-latest: true # An older patch would have findings in its standard library.
          cache-dependency-path: "**/go.sum"
      - run: make vuln
