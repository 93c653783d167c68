name: Bulrush connectivity diff
description: Comment on a pull request with the connections that it opens and closes.
inputs:
  path:
    description: The files or directories with the manifests, one per line, relative to the repository.
    default: .
  namespace:
    description: The namespace of objects that name none.
    default: default
  roots:
    description: YAML that declares what is deployed, and with which Helm values. The default is the base branch's .bulrush-roots.yaml in `path`, or else discovery.
    default: ""
  render:
    description: A shell command that prints the manifests. It runs before and after the change, without credentials.
    default: ""
  render-each:
    description: A glob. The command in `render` runs once for each matching path, which it gets as $1.
    default: ""
  strict:
    description: If true, a change to something that is not rendered makes the comparison incomplete.
    default: "false"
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
  public-key:
    description: The text of cosign.pub, for a release that was signed with a key. By default, the release workflow of the action's repository must have signed it.
    default: ""
outputs:
  result:
    description: One of unchanged, changed, broken, incomplete and error.
    value: ${{ steps.report.outputs.result }}
runs:
  using: composite
  steps:
    # Values reach the script only through the environment, so the shell never parses them.
    # A renderer can be made to read /proc/PID/environ. This step therefore has no token, and `exec` leaves no parent
    # with the job's variables.
    - id: compare
      shell: bash
      run: exec "$BASH" "$GITHUB_ACTION_PATH/step.sh" compare
      env:
        INPUT_PATH: ${{ inputs.path }}
        INPUT_NAMESPACE: ${{ inputs.namespace }}
        INPUT_ROOTS: ${{ inputs.roots }}
        INPUT_RENDER: ${{ inputs.render }}
        INPUT_RENDER_EACH: ${{ inputs.render-each }}
        INPUT_STRICT: ${{ inputs.strict }}
        INPUT_FLOWS: ${{ inputs.flows }}
        INPUT_FAIL_ON: ${{ inputs.fail-on }}
        INPUT_VERSION: ${{ inputs.version }}
        INPUT_DOWNLOAD_URL: ${{ inputs.download-url }}
        INPUT_PUBLIC_KEY: ${{ inputs.public-key }}
        ACTION_REPOSITORY: ${{ github.action_repository }}
    - id: report
      if: ${{ !cancelled() && steps.compare.outputs.work }}
      shell: bash
      run: exec "$BASH" "$GITHUB_ACTION_PATH/step.sh" report
      env:
        COMPARISON: ${{ steps.compare.outputs.work }}
        INPUT_FAIL_ON: ${{ inputs.fail-on }}
        INPUT_STRICT: ${{ inputs.strict }}
        GITHUB_TOKEN: ${{ github.token }}
