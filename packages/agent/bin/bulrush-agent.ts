#!/usr/bin/env -S node --conditions=bulrush-source
import "../src/thread-pool.ts";
import { readCommandLine } from "@bulrush/runtime";
import { runCleanup, runHandOver } from "../src/cleanup/cleanup.ts";
import { DEFAULT_CONFIG_FILE } from "../src/config/local-settings.ts";
import { runAgent } from "../src/daemon.ts";

const HELP = `Usage: bulrush-agent [cleanup | hand-over] [--config-file PATH]

Enforces network policy on this host. Reads policy from Typha (FELIX_TYPHAADDR), or from a datastore
(DATASTORE_TYPE=file|kubernetes|etcdv3), and programs the kernel. The rules remain in place when the agent stops.

Settings come from FELIX_<NAME> variables and from a file of "Name = value" lines.

Commands:
  cleanup    Remove the agent's rules, routes, devices, files and datastore records for this node.
             Stop the agent first and use the same settings. Policy is no longer enforced afterward.
  hand-over  Wait until Calico's Felix is ready, then remove the rules and saved state of a stopped agent.
             Use it to roll a node back to Felix after the agent ran with FELIX_HANDOVERONSTOP=true.

Options:
  -c, --config-file PATH  Read settings from this file, if it exists. Default: ${DEFAULT_CONFIG_FILE}.
  -h, --help              Show this help.
  -v, --version           Show the version.

Exit codes:
  0    stopped by a signal
  1    the dataplane failed, the datastore is no longer ready and no state is saved, or Calico's Felix is running
  2    the command line is invalid, or there are no settings and no datastore
  129  a configuration change requires a restart

Exit codes of cleanup and hand-over:
  0    the node is clean
  1    some items could not be removed
  2    the command line or a setting is invalid
  3    an agent is running on this node; nothing was changed (cleanup only)
`;

const { command, configFile } = readCommandLine("bulrush-agent", HELP, ["cleanup", "hand-over"]);
const options = { env: process.env, configFile };
// The commands do not call exit(), which could truncate their output on a pipe.
if (command !== undefined)
  process.exitCode = await (command === "cleanup" ? runCleanup : runHandOver)(options, console);
else process.exit(await runAgent(options));
