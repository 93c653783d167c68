packages:
  - packages/*
  - proto
  - e2e
# Rely on no install script: packages that have one are named here as refused.
allowBuilds:
  esbuild: false
  koffi: false
  msgpackr-extract: false
  pnpm: false
  protobufjs: false
packageExtensions:
  # dependency-cruiser parses with the compiler API, which TypeScript 7.0 does not provide.
  dependency-cruiser:
    dependencies:
      typescript: 5.9.3
