export { type CliResult, runCli, spawnCli } from "./run-cli.ts";
export { checkWebhook, probeWebhook } from "../install/probe-webhook.ts";
export { FOUND_BY_KUBECTL, writeKubectlDirectory } from "./kubectl-directory.ts";
export { KUBECONFIG_OPTIONS, optionsOf } from "../cli/cluster-options.ts";
export { COMMANDS } from "../commands/table.ts";
export { DATASTORE_HELP } from "../store/datastore-help.ts";
