name: Vulnerability scan
on:
  schedule:
    - cron: 17 5 * * 1
  workflow_call:
  workflow_dispatch:
permissions:
  contents: read
jobs:
  scan:
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - id: image
        run: sed -nE 's/^ARG GO_IMAGE=.*golang:([0-9.]+).*/go=\1/p' deploy/docker/Dockerfile >>"$GITHUB_OUTPUT"
      - uses: actions/setup-go@b7ad1dad31e06c5925ef5d2fc7ad053ef454303e # v7.0.0
        with:
          # The standard library is scanned too, so this is the version that builds the images.
          go-version: ${{ steps.image.outputs.go }}
          cache: false
      - run: npm run setup
      - name: Scan the npm packages
        run: node_modules/.bin/pnpm audit --prod --audit-level=high
      - name: Scan the CNI gate
        if: ${{ !cancelled() }}
        working-directory: packages/agent/gate
        run: go run golang.org/x/vuln/cmd/govulncheck@v1.10.0 ./...
