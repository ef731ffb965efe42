name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: true

jobs:
  check:
    uses: ./.github/workflows/checks.yml
    with:
      # A correct pull request can leave pins stale. A maintainer updates them on the main branch.
      kinds: first check background ${{ github.event_name == 'push' && 'main' || '' }}
      seed: "1" # A change must pass or fail for its own sake.
