#!/bin/sh
# Prints the manifests that Argo CD would deploy for the Applications in FILE, by starting Argo CD's repository server.
# It renders only the sources in the repository OWNER/REPOSITORY, which is the current directory.
#
# Usage: render-argocd.sh OWNER/REPOSITORY FILE
# Needs argocd, grpcurl, jq, yq, and helm or kustomize. It writes to the home directory, which is a new and empty one
# in a render command of bulrushctl diff. See docs/how-to/review-pull-request.md#argo-cd.
#
# shellcheck disable=SC2016 # The variables in single quotes belong to jq or to the wrapper script.
set -e
repository=$1
applications=./$2

cat >~/api.proto <<EOT
syntax = "proto3";
package repository;
service RepoServerService { rpc GenerateManifest(Request) returns (Response); }
message Request { Repo repo = 1; string revision = 2; bool noCache = 3; string app = 6; string namespace = 8; Source source = 10; }
message Repo { string url = 1; }
message Source { string path = 2; }
message Response { repeated string manifests = 1; }
EOT

# The server fetches from a local directory. Kustomize must not, because the address of such a base can run a command.
mkdir ~/bin
printf '#!/bin/sh\nexport PATH="%s" GIT_ALLOW_PROTOCOL=https\nexec kustomize "$@"' "$PATH" >~/bin/kustomize
chmod +x ~/bin/kustomize

# Several copies of this script run at once, so the ports follow from the process ID.
metrics_port=$((11000 + $$ % 9000))
api_port=$((metrics_port + 10000))

# The server is given its own metrics port as Redis. It then goes without a cache, instead of waiting for one.
PATH=~/bin:$PATH GIT_ALLOW_PROTOCOL=file REDIS_RETRY_COUNT=1 ARGOCD_BINARY_NAME=argocd-repo-server ARGOCD_GPG_ENABLED=false \
  argocd --disable-tls --address 127.0.0.1 --port "$api_port" \
  --metrics-address 127.0.0.1 --metrics-port "$metrics_port" --redis "127.0.0.1:$metrics_port" >~/log 2>&1 &
server=$!
trap 'kill "$server"' EXIT
until grep -qs 'is listening' ~/log; do
  kill -0 "$server"
  sleep 0.1
done

# The server reads only commits, so the current directory is committed to a repository of its own.
git() { command git --git-dir ~/repo --work-tree . -c user.name=ci -c user.email=ci@localhost "$@"; }
query_source() { printf %s "$source" | jq -r "$@"; }

yq -o json "$applications" >~/objects
jq -c --arg repository "$repository" '
  select(.kind == "Application") | {
    app: .metadata.name,
    namespace: .spec.destination.namespace,
    source: (.spec.sources // [.spec.source])[] | select(.path and (.repoURL | test("[:/]\($repository)(.git)?/?$")))
  }' ~/objects >~/sources

cat "$applications"
while read -r source; do
  # The server reads the options of a source from this file. As in Argo CD, an existing file overrides the Application.
  options_file=$(query_source '.source.path + "/.argocd-source.yaml" | gsub("^(\\./+)+|(?<=/)/"; "")')
  git init -q
  git add -Af
  options=$({ query_source .source; git show ":$options_file" 2>/dev/null | yq -o json; } | jq -s '.[0] * (.[1] // {})')
  blob=$(printf '%s\n' "$options" | git hash-object -w --stdin)
  git update-index --add --cacheinfo 100644 "$blob" "$options_file"
  git commit -qm render --allow-empty

  query_source --arg url "file://$HOME/repo" --arg revision "$(git rev-parse HEAD)" \
    '.source |= {path} | .noCache = true | .repo.url = $url | .revision = $revision' >~/request
  grpcurl -plaintext -import-path ~ -proto api.proto -d @ "127.0.0.1:$api_port" \
    repository.RepoServerService/GenerateManifest <~/request >~/response
  query_source --slurpfile response ~/response \
    '.namespace as $namespace | $response[0].manifests[]? | fromjson | .metadata.namespace //= $namespace | "\n---", tojson'
done <~/sources
