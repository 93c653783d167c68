# Runs everything that .ci/run leaves out or shortens, with a new seed each time.
name: Full tests
on:
  schedule:
    - cron: 43 2 * * *
  workflow_dispatch:
permissions:
  contents: read
defaults:
  run:
    shell: bash
jobs:
  list:
    outputs:
      shards: ${{ steps.list.outputs.shards }}
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - run: npm run setup
      # The runners lack the binaries of Calico that the shard "migration" needs.
      - id: list
        run: |
          shards=$(npm run --silent test:full -- --list | grep -vx migration | jq -cnR '[inputs]')
          echo "shards=$shards" >>"$GITHUB_OUTPUT"
  shard:
    needs: list
    strategy:
      fail-fast: false
      matrix:
        shard: ${{ fromJSON(needs.list.outputs.shards) }}
    uses: ./.github/workflows/ci.yaml
    with:
      shard: ${{ matrix.shard }}
      artifact: shard-${{ strategy.job-index }}
  table:
    needs: shard
    if: ${{ !cancelled() }}
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - run: npm run setup
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with:
          path: dist/test-full
          merge-multiple: true
      # Each shard's own job fails unless it passed. The table also lists "migration" as not run, and so exits with 75.
      - run: npm run --silent test:full -- --table >>"$GITHUB_STEP_SUMMARY" || test $? = 75
        env:
          BULRUSH_SEED: ${{ github.run_number }}
