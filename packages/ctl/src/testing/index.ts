export { type CliResult, runCli } from "./run-cli.ts";
