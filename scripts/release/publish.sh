#!/usr/bin/env bash
# publish.sh DIRECTORY VERSION signs the files that `npm run release` built, and records their provenance.
#   REGISTRY    Push and sign the images and the chart here. The images' archives then leave DIRECTORY.
#   KEY         A cosign key, as a file or a KMS URI. Default: keyless signing in GitHub Actions.
#   PLAIN_HTTP  If true, reach the registry without TLS.
# Needs cosign, crane, git, helm and jq. It is a shell script so that the job that can sign installs no npm package.
# The build ran the code of dependencies, so nothing in DIRECTORY is executed or chooses a name to push to.
set -euo pipefail
files=${1:?Usage: publish.sh DIRECTORY VERSION}
version=${2:?Usage: publish.sh DIRECTORY VERSION}
: "${REGISTRY:=}" "${KEY:=}" "${PLAIN_HTTP:=false}"
root=$(dirname "$0")/../..
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

fail() {
  echo "error: $*" >&2
  exit 1
}

# Prints a SLSA provenance predicate: https://slsa.dev/spec/v1.0/provenance.
describe_build() {
  if [ -z "$KEY" ]; then
    jq --null-input 'env | "\(.GITHUB_SERVER_URL)/\(.GITHUB_REPOSITORY)" as $repository | {
      buildDefinition: {
        buildType: "https://actions.github.io/buildtypes/workflow/v1",
        externalParameters: {workflow: {repository: $repository, ref: .GITHUB_REF, path: ".github/workflows/release.yaml"}},
        resolvedDependencies: [{uri: "git+\($repository)@\(.GITHUB_REF)", digest: {gitCommit: .GITHUB_SHA}}]
      },
      runDetails: {
        builder: {id: "\(.GITHUB_SERVER_URL)/\(.GITHUB_WORKFLOW_REF)"},
        metadata: {invocationId: "\($repository)/actions/runs/\(.GITHUB_RUN_ID)/attempts/\(.GITHUB_RUN_ATTEMPT)"}
      }
    }'
    return
  fi
  # A source archive has no commit.
  local commit='' changes=''
  if [ -e "$root/.git" ]; then
    commit=$(git -C "$root" rev-parse HEAD)
    changes=$(git -C "$root" status --porcelain)
  fi
  jq --null-input --arg version "$version" --arg commit "$commit" --arg changed "${changes:+yes}" '{
    buildDefinition: {
      buildType: "urn:bulrush:npm-run-release",
      externalParameters: {version: $version},
      resolvedDependencies: [$commit | select(. != "") | {digest: {gitCommit: .}, annotations: {modified: ($changed != "")}}]
    },
    runDetails: {builder: {id: "urn:bulrush:local"}}
  }'
}

attest() { cosign attest "${signer[@]}" --allow-http-registry="$PLAIN_HTTP" --type="$1" --predicate="$2" "$3"; }

# Signs NAME@DIGEST and each platform's manifest in it, and attests its provenance.
sign() {
  cosign sign "${signer[@]}" --allow-http-registry="$PLAIN_HTTP" --recursive "$1"
  attest slsaprovenance1 "$work/predicate.json" "$1"
}

publish_image() {
  local archive=$files/${1}_$version.oci.tar reference sbom
  mkdir "$work/$1"
  tar --extract --file="$archive" --directory="$work/$1"
  # crane would follow a link, and could publish this job's credentials as a blob.
  [ -z "$(find "$work/$1" ! -type f ! -type d)" ] || fail "$archive contains a link or a special file."
  reference=$(crane --insecure="$PLAIN_HTTP" push "$work/$1" "$REGISTRY/$1:$version")
  sign "$reference"
  for sbom in "$files/$1"_*.spdx.json; do attest spdxjson "$sbom" "$reference"; done
  rm -r "$archive" "${work:?}/$1"
}

publish_chart() {
  local name=$REGISTRY/charts/bulrush digest
  digest=$(helm push --plain-http="$PLAIN_HTTP" "$chart" "oci://$REGISTRY/charts" 2>&1) || fail "$digest"
  # Sign what was pushed, because the tag could have moved since.
  digest=$(sed -n 's/^Digest: //p' <<<"$digest")
  sign "$name@$digest"
  jq --arg name "$name" --arg digest "$digest" '.chart = {$name, $digest}' "$files/release.json" >"$work/release.json"
  mv "$work/release.json" "$files"
}

checksums() { (cd "$files" && sha256sum -- *); }

[ -n "$KEY${ACTIONS_ID_TOKEN_REQUEST_URL:-}" ] || fail "Set KEY, or run in GitHub Actions with the permission id-token: write."
[ "$(jq -r '"\(.registry // ""):\(.version)"' "$files/release.json")" = "$REGISTRY:$version" ] ||
  fail "$files was not built as version $version for the registry \"$REGISTRY\"."
chart=$files/bulrush-$version.tgz
# Helm takes the repository and the tag from the archive.
[ ! -e "$chart" ] || [ "$(helm show chart "$chart" | grep -cxF -e 'name: bulrush' -e "version: $version")" = 2 ] ||
  fail "$chart is not version $version of the chart bulrush."

rm -f "$files"/{SHA256SUMS,SHA256SUMS.sigstore.json,provenance.json,cosign.pub}
# A key's signature does not name the version, so a file of another version would pass for part of that release.
for file in "$files"/*; do
  [[ ${file##*/} != bulrushctl_* || ${file##*/} = "bulrushctl_${version}_"* ]] || fail "$file is not of version $version."
done
signer=(--yes)
if [ -n "$KEY" ]; then
  # A key is for private releases, whose names must not appear in the public transparency log.
  signer+=(--key="$KEY" --use-signing-config=false --tlog-upload=false)
  cosign public-key --key="$KEY" --outfile="$files/cosign.pub"
fi
describe_build >"$work/predicate.json"

if [ -n "$REGISTRY" ]; then
  for image in bulrush-{typha,agent,bgp}; do
    [ ! -e "$files/${image}_$version.oci.tar" ] || publish_image "$image"
  done
  # The chart comes after the images that it names.
  [ ! -e "$chart" ] || publish_chart
fi

checksums | jq --raw-input --null-input --slurpfile predicate "$work/predicate.json" '{
  _type: "https://in-toto.io/Statement/v1",
  subject: [inputs | split("  ") | {name: .[1], digest: {sha256: .[0]}}],
  predicateType: "https://slsa.dev/provenance/v1",
  predicate: $predicate[0]
}' >"$work/provenance.json"
mv "$work/provenance.json" "$files"
checksums >"$work/SHA256SUMS"
mv "$work/SHA256SUMS" "$files"
cosign sign-blob "${signer[@]}" --bundle="$files/SHA256SUMS.sigstore.json" "$files/SHA256SUMS"
# cosign makes its files private, but these are all meant to be published.
chmod 644 "$files"/*
