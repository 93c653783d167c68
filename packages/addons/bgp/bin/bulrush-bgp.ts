#!/usr/bin/env -S node --conditions=bulrush-source
import { parseArgs } from "node:util";
import { messageOf } from "@bulrush/base";
import { programVersion } from "@bulrush/base/version";
import { runBgp } from "../src/daemon.ts";

const HELP = `Usage: bulrush-bgp [--help | --version]

Configures this node's BIRD from the BGP resources that Typha serves, and reports BIRD's state.
Start BIRD with bulrush-bird. It keeps routing when this process stops.

Environment:
  FELIX_FELIXHOSTNAME, FELIX_TYPHA*   The node's name and the connection to Typha, as for bulrush-agent.
  FELIX_TYPHAK8SNAMESPACE             Also the namespace of the Secrets that hold passwords.
  FELIX_HEALTH*                       The health server. Default: localhost:9089.
  FELIX_PROMETHEUSMETRICS*            The metrics server. Default: disabled, port 9088.
  FELIX_LOGSEVERITYSCREEN             The log level.
  BULRUSH_BGP_DIR                     The directory shared with BIRD. Default: /run/bulrush/bgp.

Exit codes:
  0  stopped by a signal
  2  the command line or a setting is invalid
`;

try {
  const { values } = parseArgs({ options: { help: { type: "boolean", short: "h" }, version: { type: "boolean" } } });
  if (values.help === true) console.log(HELP);
  else if (values.version === true) console.log(programVersion());
  else process.exit(await runBgp(process.env));
} catch (error) {
  console.error(`${messageOf(error)}\nTry bulrush-bgp --help`);
  process.exit(2);
}
