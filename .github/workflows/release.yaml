# RELEASING.md describes the procedure.
name: Release
on:
  push:
    tags: ["v*"]
permissions:
  contents: read
defaults:
  run:
    shell: bash
jobs:
  ci:
    uses: ./.github/workflows/ci.yaml
  scan:
    uses: ./.github/workflows/scan.yaml
  # This job runs the code of dependencies, so it can neither sign nor publish.
  build:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    outputs:
      artifact: ${{ steps.upload.outputs.artifact-id }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/setup-go@b7ad1dad31e06c5925ef5d2fc7ad053ef454303e # v7.0.0
        with:
          go-version: "1.26"
          # Other jobs can write to the cache.
          cache: false
      - uses: mamba-org/setup-micromamba@d7c9bd84e824b79d2af72a2d4196c7f4300d3476 # v3.0.0
        with:
          init-shell: none
          generate-run-shell: false
      - name: Build
        run: |
          npm run release -- --registry "ghcr.io/${GITHUB_REPOSITORY,,}" \
            --download-url "$GITHUB_SERVER_URL/$GITHUB_REPOSITORY/releases/download/$GITHUB_REF_NAME"
      - id: upload
        uses: actions/upload-artifact@043fb46d1a93c77aae656e7c1c64a875d1fc6a0a # v7.0.1
        with:
          name: release
          path: dist/release
          compression-level: 0
          if-no-files-found: error
          retention-days: 7
  # This job must not run a package manager, a compiler or anything that the build produced.
  release:
    needs: [ci, scan, build]
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: write # Create the GitHub release.
      packages: write # Push the images and the chart.
      id-token: write # Sign without a key.
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - name: Check the tag and extract the release notes
        run: .github/release-notes.sh "$GITHUB_REF_NAME" >"$RUNNER_TEMP/notes.md"
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with:
          # Another job of this run could replace an artifact of the same name, but cannot reuse its ID.
          artifact-ids: ${{ needs.build.outputs.artifact }}
          path: dist/release
      - name: Download cosign and crane
        run: |
          .github/install-publishing-tools.sh "$RUNNER_TEMP/tools"
          echo "$RUNNER_TEMP/tools/bin" >>"$GITHUB_PATH"
      - name: Log in to the registry
        env:
          TOKEN: ${{ github.token }}
        run: crane auth login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$TOKEN"
      - name: Push and sign
        run: REGISTRY="ghcr.io/${GITHUB_REPOSITORY,,}" scripts/release/publish.sh dist/release "${GITHUB_REF_NAME#v}"
      - name: Create the GitHub release
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          gh release create "$GITHUB_REF_NAME" dist/release/* --verify-tag --notes-file "$RUNNER_TEMP/notes.md" \
            --title "Bulrush ${GITHUB_REF_NAME#v}" --prerelease=${{ contains(github.ref_name, '-') }}
