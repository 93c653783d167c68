name: Bulrush connectivity diff
description: Comment on a pull request with the connections that it opens and closes.
inputs:
  path:
    description: The files or directories with the manifests, one per line, relative to the repository.
    default: .
  namespace:
    description: The namespace of objects that name none.
    default: default
  flows:
    description: A file with the output of `bulrushctl flows -o json`. A relative path is read from the base branch.
    default: ""
  fail-on:
    description: The mildest result that fails the step. One of changed, broken, incomplete and error.
    default: incomplete
  version:
    description: The release of bulrushctl. The default is the action's own version.
    default: ""
  download-url:
    description: The URL that has the release's files. The default is the GitHub release in the action's repository.
    default: ""
outputs:
  result:
    description: One of unchanged, changed, broken, incomplete and error.
    value: ${{ steps.diff.outputs.result }}
runs:
  using: composite
  steps:
    - id: diff
      shell: bash
      # Values reach the script only through the environment, so the shell never parses them.
      run: bash "$GITHUB_ACTION_PATH/comment.sh"
      env:
        INPUT_PATH: ${{ inputs.path }}
        INPUT_NAMESPACE: ${{ inputs.namespace }}
        INPUT_FLOWS: ${{ inputs.flows }}
        INPUT_FAIL_ON: ${{ inputs.fail-on }}
        INPUT_VERSION: ${{ inputs.version }}
        INPUT_DOWNLOAD_URL: ${{ inputs.download-url }}
        ACTION_REPOSITORY: ${{ github.action_repository }}
        GITHUB_TOKEN: ${{ github.token }}
