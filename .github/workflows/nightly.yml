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
      kinds: first main check background release long all
      seed: "0"
