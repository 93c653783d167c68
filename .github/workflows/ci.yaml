name: CI
on:
  pull_request:
  push:
    branches: [main]
  workflow_call:
    inputs:
      shard:
        description: Run this shard of `npm run test:full` instead of .ci/run.
        type: string
        default: ""
      artifact:
        description: The name under which the shard's result is uploaded.
        type: string
        default: ""
permissions:
  contents: read
concurrency:
  group: ci-${{ github.ref }}-${{ inputs.shard }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}
jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    # The real cluster needs root on Debian 12, the host's cgroups and its kernel modules. See e2e/README.md.
    container:
      image: node:24-bookworm
      options: --privileged --cgroupns=host --init
      volumes:
        - /lib/modules:/lib/modules:ro
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          # The upgrade test builds an earlier commit.
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-go@b7ad1dad31e06c5925ef5d2fc7ad053ef454303e # v7.0.0
        with:
          go-version: "1.26"
          cache-dependency-path: "**/go.sum"
      - uses: mamba-org/setup-micromamba@d7c9bd84e824b79d2af72a2d4196c7f4300d3476 # v3.0.0
        with:
          init-shell: none
          generate-run-shell: false
      - name: Prepare the container
        run: |
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
          apt-get update -qq
          apt-get install -qqy kmod
          modprobe --all br_netfilter nf_conntrack nf_tables overlay vxlan
      - run: .ci/run
        if: ${{ !inputs.shard }}
      - run: npm run test:full -- "$SHARD"
        if: inputs.shard
        env:
          SHARD: ${{ inputs.shard }}
          BULRUSH_SEED: ${{ github.run_number }}
      - uses: actions/upload-artifact@043fb46d1a93c77aae656e7c1c64a875d1fc6a0a # v7.0.1
        if: ${{ !cancelled() && inputs.shard }}
        with:
          name: ${{ inputs.artifact }}
          path: dist/test-full
          overwrite: true
      - name: Upgrade from the previous release and roll back
        if: github.ref_type == 'tag' && !inputs.shard
        run: npm run e2e -- release --quick
