export { type CliResult, runCli } from "./run-cli.ts";
export { probeWebhook } from "../install/probe-policy.ts";
