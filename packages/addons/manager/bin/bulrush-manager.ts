#!/usr/bin/env -S node --conditions=bulrush-source
import { readCommandLine } from "@bulrush/runtime";
import { runManager } from "../src/run-manager.ts";

const HELP = `Usage: bulrush-manager [--config-file PATH]

Record the flows that agents upload to port 5474, answer queries, and serve the console on localhost:9087.
Policy is enforced whether or not the manager runs.

Settings come from MANAGER_<NAME> variables, then from a file of "Name = value" lines. Common settings:
  MANAGER_TYPHAADDR=HOST:5473   Read the cluster's state from Typha
  BULRUSH_DATASTORE_DIR=DIR     Without Typha, read a directory of manifests
  MANAGER_STATEDIR=DIR          Keep the SQLite database there
  MANAGER_DATABASEURL=URL       Use PostgreSQL instead

Options:
  -c, --config-file PATH  Settings file. Default: /etc/bulrush/manager.cfg, which may be missing.
  -h, --help              Show this help.
  -v, --version           Show the version.
`;

process.exit(await runManager(process.env, readCommandLine("bulrush-manager", HELP).configFile));
