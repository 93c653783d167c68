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
