#!/usr/bin/env bash
# `step.sh compare` compares a pull request's merge commit with its base. `step.sh report` then writes the report to the
# job summary and to one comment. Only the second has the token, and only the first runs programs on the author's files.
# action.yml describes the inputs. Needs cosign 3, git, curl and jq. Must run on macOS's Bash 3.2.
set -euo pipefail

# The author could add a program to a directory of PATH that is relative or in the checkout.
IFS=: read -ra directories <<<"$PATH"
trusted=
for directory in "${directories[@]}"; do
  [[ $directory != /* || $directory/ = "$GITHUB_WORKSPACE"/* ]] || trusted+=:$directory
done
PATH=${trusted#:}

fail() {
  echo "::error::$*"
  exit 1
}

event() { jq -r ".pull_request.$1" "$GITHUB_EVENT_PATH"; }

# Downloads bulrushctl, verifies its signed checksum, and unpacks it into $work/ctl.
install_bulrushctl() {
  command -v cosign >/dev/null || fail "Cannot verify bulrushctl without cosign. Run sigstore/cosign-installer in an earlier step."
  local version=${INPUT_VERSION:-$(jq -r .version "$GITHUB_ACTION_PATH/../../../package.json")}
  version=${version#v}
  local url=${INPUT_DOWNLOAD_URL:-$GITHUB_SERVER_URL/$ACTION_REPOSITORY/releases/download/v$version}
  local platform file sum
  case $RUNNER_OS in
    Linux) platform=linux sum=(sha256sum) ;;
    macOS) platform=darwin sum=(shasum -a 256) ;;
    *) fail "bulrushctl does not run on $RUNNER_OS. Use a Linux or macOS runner." ;;
  esac
  case $RUNNER_ARCH in
    X64) platform+=_amd64 ;;
    ARM64) platform+=_arm64 ;;
    *) fail "bulrushctl does not run on $RUNNER_ARCH. Use an X64 or ARM64 runner." ;;
  esac
  local archive=bulrushctl_${version}_$platform.tar.gz
  for file in SHA256SUMS SHA256SUMS.sigstore.json "$archive"; do
    curl --silent --show-error --fail --location --retry 3 --max-time 300 --output "$work/$file" "${url%/}/$file" ||
      fail "Cannot download ${url%/}/$file. Check the inputs version and download-url."
  done
  # The signer never comes from the download, which a mirror controls.
  local signer=(--certificate-oidc-issuer=https://token.actions.githubusercontent.com
    "--certificate-identity=$GITHUB_SERVER_URL/$ACTION_REPOSITORY/.github/workflows/release.yaml@refs/tags/v$version")
  [ -z "$INPUT_PUBLIC_KEY" ] || signer=(--key=env://INPUT_PUBLIC_KEY --insecure-ignore-tlog)
  cosign verify-blob "${signer[@]}" --bundle="$work/SHA256SUMS.sigstore.json" "$work/SHA256SUMS" ||
    fail "Cannot verify the signature of the release's SHA256SUMS. If it was signed with a key, check the input public-key."
  grep -qxF "$(cd "$work" && "${sum[@]}" "$archive")" "$work/SHA256SUMS" ||
    fail "The checksum of $archive is not in the release's SHA256SUMS."
  mkdir "$work/ctl"
  tar -xzf "$work/$archive" -C "$work/ctl" || fail "Cannot unpack $archive."
}

# Writes the files of commit $1 to the directory $2. Unlike `git archive`, it ignores the export-ignore attribute.
extract() {
  GIT_INDEX_FILE=$2.index git --work-tree="$2" read-tree --no-sparse-checkout --reset -u "$1"
  # bulrushctl finds the root, and the Flux and Argo CD sources that are this repository, from .git.
  git init --quiet "$2"
  git -C "$2" remote add origin "$GITHUB_SERVER_URL/$GITHUB_REPOSITORY"
}

# Refuses a render command that could expose the checkout's credentials, or would run the author's code in directory $1.
check_render() {
  # Helm follows links, and Flux reads any path that a kustomization names.
  if git config --local --includes --get-regexp '^(http\..*extraheader|core\.sshcommand)$' >/dev/null; then
    fail "The render command could read the checkout's credentials. Run actions/checkout with persist-credentials: false."
  fi
  local word
  while read -r word; do
    word=$1/$word
    if [ -f "$base/$word" ] && [[ $word = *.sh || $(head -c 2 "$base/$word") = '#!' ]] && ! cmp -s {"$base","$head"}/"$word"; then
      fail "The render command names the script $word, which the pull request changes. Run the base branch's copy."
    fi
  done < <(grep -oE '[[:alnum:]_./-]+' <<<"$INPUT_RENDER")
}

# Writes the report to $work/report and bulrushctl's exit code to $work/code. Does not return.
compare() {
  work=$(mktemp -d "$RUNNER_TEMP/bulrush.XXXXXXXX")
  echo "work=$work" >>"$GITHUB_OUTPUT"
  # Steps with different inputs keep separate comments.
  echo "$INPUT_NAMESPACE $INPUT_PATH$INPUT_RENDER$INPUT_RENDER_EACH$INPUT_ROOTS" | git hash-object --stdin >"$work/id"
  # A checkout of anything else could hide the change.
  if [ "$(git rev-parse --quiet --verify 'HEAD^2')" != "$(event head.sha)" ]; then
    fail "HEAD is not the pull request's merge commit with its parents. Run actions/checkout with fetch-depth: 2 and no ref."
  fi
  # A checkout drops the text between "$Id:" and "$", but a deployer that reads blobs keeps it. Git itself commits "$Id$".
  # shellcheck disable=SC2016
  if git grep --quiet --cached --fixed-strings '$Id:' -- ':(attr:ident)'; then
    fail 'A file with the attribute ident was committed with "$Id:", so its checkout differs. Run git add --renormalize.'
  fi
  install_bulrushctl
  # The author cannot guess these names, and so cannot link a file to its previous version.
  local base head path paths=() args=()
  base=$(mktemp -d "$work/base.XXXXXXXX")
  head=$(mktemp -d "$work/head.XXXXXXXX")
  extract 'HEAD^1' "$base"
  extract HEAD "$head"
  while read -r path; do
    [ -n "$path" ] || continue
    [ -e "$base/$path" ] || [ -e "$head/$path" ] || fail "The path $path exists neither before nor after the change."
    # A path that the change adds or deletes is empty on the other side.
    [ -e "$base/$path" ] || mkdir -p "$base/$path"
    [ -e "$head/$path" ] || mkdir -p "$head/$path"
    [ -z "$INPUT_RENDER" ] || check_render "$path"
    paths+=("$path")
    args+=("--against=$base/$path" "--file=$path")
  done <<<"$INPUT_PATH"
  [ ${#args[@]} -gt 0 ] || fail "The input path is empty."
  case $INPUT_FLOWS in
    "") ;;
    /*) args+=("--flows=$INPUT_FLOWS") ;;
    # The author could remove a connection from the pull request's copy.
    *) args+=("--flows=$base/$INPUT_FLOWS") ;;
  esac
  if [ -n "$INPUT_ROOTS" ]; then
    printf '%s\n' "$INPUT_ROOTS" >"$work/roots.yaml"
    args+=("--roots=$work/roots.yaml")
  fi
  [ -z "$INPUT_RENDER" ] || args+=("--render=$INPUT_RENDER")
  [ -z "$INPUT_RENDER_EACH" ] || args+=("--render-each=$INPUT_RENDER_EACH")
  [ "$INPUT_STRICT" = false ] || args+=(--strict)
  git diff-tree -r 'HEAD^1' HEAD -- "${paths[@]}" | sed -nE '/^:([0-9]+ )?160000 /p' | cut -f 2 >"$work/submodules"

  # `unset` would leave the job's variables in /proc/PID/environ, so replace the process.
  # The messages quote the author's files, which the runner must not take for workflow commands.
  cd "$head"
  # shellcheck disable=SC2016
  exec env -i PATH="$PATH" HOME="$HOME" TMPDIR="$work" /bin/sh -c '
    resume=$(od -An -N16 -tx1 /dev/urandom | tr -d " \n")
    echo "::stop-commands::$resume"
    "$@" 2>&1 >"$TMPDIR/report"
    echo $? >"$TMPDIR/code"
    echo "::$resume::"' sh "$work/ctl/bin/bulrushctl" diff --prune "${args[@]}" --namespace="$INPUT_NAMESPACE" -o markdown
}

# api METHOD PATH [CURL_OPTION...] writes the response to $work/response, and prints the HTTP status.
api() {
  curl --silent --show-error --max-time 60 --request "$1" --output "$work/response" --write-out '%{http_code}' \
    --header @<(echo "Authorization: Bearer $GITHUB_TOKEN") --header 'Accept: application/vnd.github+json' \
    --header 'Content-Type: application/json' "${@:3}" "$GITHUB_API_URL/repos/$GITHUB_REPOSITORY/issues/$2" || true
}

# Ends the script after a request that failed with the HTTP status $1.
refused() {
  if [ "$1" != 403 ]; then
    fail "Cannot comment on the pull request: HTTP status $1. The report is in the job summary."
  elif [ "$(event head.repo.full_name)" = "$GITHUB_REPOSITORY" ]; then
    fail "Cannot comment on the pull request: 403 Forbidden. Give the job the permission pull-requests: write."
  fi
  echo "::warning::A pull request from a fork cannot be commented on. The report is in the job summary."
  finish
}

# Updates this action's comment, or creates it if there is something to review. Notes alone stay in the job summary.
comment() {
  local number marker page status id=
  number=$(event number)
  marker="<!-- bulrush-connectivity-diff $(cat "$work/id") -->"
  for page in {1..50}; do
    status=$(api GET "$number/comments?per_page=100&page=$page")
    [ "$status" = 200 ] || refused "$status"
    # Anyone can copy the marker into a comment, and could then edit the report.
    id=$(jq --arg marker "$marker" \
      'first(.[] | select(.user.login == "github-actions[bot]" and (.body | startswith($marker))) | .id)' "$work/response")
    if [ -n "$id" ] || [ "$(jq length "$work/response")" -lt 100 ]; then break; fi
  done
  if [ -z "$id" ] && [ "$result" = unchanged ]; then return; fi
  jq --raw-input --slurp --arg marker "$marker" '{body: ($marker + "\n" + .)}' "$work/report" >"$work/request"
  if [ -n "$id" ]; then
    status=$(api PATCH "comments/$id" --data-binary "@$work/request")
  else
    status=$(api POST "$number/comments" --data-binary "@$work/request")
  fi
  [[ $status = 20[01] ]] || refused "$status"
}

finish() {
  [[ " $failing " != *" $result "* ]] || fail "The result of the connectivity comparison is: $result."
  exit 0
}

# With pull_request_target, the job would read a stranger's files while it holds secrets.
[ "$GITHUB_EVENT_NAME" = pull_request ] || fail "This action needs the event pull_request, not $GITHUB_EVENT_NAME."
case $INPUT_FAIL_ON in
  changed) failing="changed broken incomplete error" ;;
  broken) failing="broken incomplete error" ;;
  incomplete) failing="incomplete error" ;;
  error) failing=error ;;
  *) fail "The input fail-on must be changed, broken, incomplete or error." ;;
esac
[[ $INPUT_STRICT = true || $INPUT_STRICT = false ]] || fail "The input strict must be true or false."
[ "$1" = report ] || compare

work=$COMPARISON
trap 'rm -rf "$work"' EXIT
code=$(cat "$work/code" 2>/dev/null || echo 3)
# bulrushctl sees a submodule as an empty directory.
if [ -s "$work/report" ] && [ -s "$work/submodules" ]; then
  title="**Not rendered"
  [ "$INPUT_STRICT" = false ] || title="> **The comparison is incomplete"
  names=$(head -c 1000 "$work/submodules" | tr -c 'A-Za-z0-9._/\n-' '?' | paste -sd ' ' -)
  printf '\n%s:** the change updates a submodule: %s\n' "$title" "\`$names\`" >>"$work/report"
fi

# diff exits with 1 if it found a change, even if the comparison is incomplete, and with 2 on errors too.
if [ "$code" -gt 2 ] || [ ! -s "$work/report" ]; then
  result=error
  # Replace the previous report, which no longer describes the pull request.
  printf '### Network connectivity: unknown\n\nThe comparison failed. The log of the run has the reason.\n' >"$work/report"
elif [ "$code" = 2 ] || grep -q '^> \*\*The comparison is incomplete' "$work/report"; then
  result=incomplete
elif grep -qE '^\*\*This change breaks ([1-9]|.*may break)' "$work/report"; then
  result=broken
elif [ "$code" = 1 ]; then
  result=changed
else
  result=unchanged
fi
# bulrushctl limits the report to 60,000 bytes, which leaves room for these lines in a comment of 65,536 characters.
printf '\nFor commit %s, from [this run](%s).\n' "$(event head.sha)" \
  "$GITHUB_SERVER_URL/$GITHUB_REPOSITORY/actions/runs/$GITHUB_RUN_ID" >>"$work/report"
echo "result=$result" >>"$GITHUB_OUTPUT"
cat "$work/report" >>"$GITHUB_STEP_SUMMARY"
comment
finish
