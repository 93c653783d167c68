# Runs everything that .ci/run leaves out or shortens, with a new seed each time.
name: Full tests
on:
  schedule:
    - cron: 43 2 * * *
  workflow_dispatch:
permissions:
  contents: read
jobs:
  full:
    strategy:
      fail-fast: false
      matrix:
        part: [long, clusters, vm]
    uses: ./.github/workflows/ci.yaml
    with:
      part: ${{ matrix.part }}
