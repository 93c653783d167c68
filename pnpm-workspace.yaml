packages:
  - packages/*
  - packages/lib/*
  - packages/addons/*
  - proto
  - e2e
# No dependency needs its install script, so every install script is explicitly disabled.
allowBuilds:
  esbuild: false
  koffi: false
  msgpackr-extract: false
  pnpm: false
  protobufjs: false
minimumReleaseAgeExclude:
  - markdown-it@15.2.2
packageExtensions:
  # dependency-cruiser parses with the compiler API, which TypeScript 7.0 does not provide.
  dependency-cruiser:
    dependencies:
      typescript: 5.9.3
  # npm reads package.json for an install from Git, and rejects the protocol `workspace:`.
  bulrush:
    dependencies:
      "@bulrush/agent": workspace:*
      "@bulrush/ctl": workspace:*
      "@bulrush/e2e": workspace:*
      "@bulrush/manager": workspace:*
      "@bulrush/testkit": workspace:*
      "@bulrush/typha": workspace:*
