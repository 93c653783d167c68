# RELEASING.md lists the versions that Dependabot does not update.
version: 2
updates:
  - package-ecosystem: npm
    directories: [/, /site]
    schedule: { interval: weekly }
    # Most malicious releases are withdrawn within days. Security updates do not wait.
    cooldown: { default-days: 7 }
    commit-message: { prefix: deps }
    groups:
      npm:
        update-types: [minor, patch]
    ignore:
      # The major version of Node.js changes together with the base image.
      - dependency-name: node-linux-*
        update-types: ["version-update:semver-major"]
      - dependency-name: "@types/node"
        update-types: ["version-update:semver-major"]
  # The modules in e2e/tools are not shipped, and follow the Kubernetes version under test.
  - package-ecosystem: gomod
    directory: /packages/agent/gate
    schedule: { interval: weekly }
    cooldown: { default-days: 7 }
    commit-message: { prefix: deps }
  - package-ecosystem: docker
    directory: /deploy/docker
    schedule: { interval: weekly }
    commit-message: { prefix: deps }
    groups:
      images:
        patterns: ["*"]
    ignore:
      - dependency-name: "*node"
        update-types: ["version-update:semver-major"]
  - package-ecosystem: github-actions
    directory: /
    schedule: { interval: weekly }
    cooldown: { default-days: 7 }
    commit-message: { prefix: ci }
    groups:
      actions:
        patterns: ["*"]
