import { pushAll, systemClock } from "@bulrush/base";
import {
  inspectFiles,
  inspectServer,
  parseServerAddress,
  type TLSFinding,
  tlsFromParameters,
} from "@bulrush/sync-client";
import type { Command } from "../cli/command.ts";
import type { CommandIo } from "../cli/io.ts";
import { usageError } from "../errors.ts";
import { printItems, withOutputFormat } from "../output/format.ts";
import { NODE_TOKEN_OPTION, nodeTokenFile, settingOf, TLS_OPTIONS, tlsParameters } from "./tls-options.ts";

export const tlsCheck: Command = withOutputFormat({
  usage: ["tls-check [--addr HOST:PORT] [OPTIONS]"],
  description: [
    "Check an agent's certificate files and, with --addr, that the agent and a running Typha accept each other. Prints the result of each check, including expiry dates.",
    "Exits with 1 if any check fails. No sync stream is started.",
  ],
  options: [
    {
      name: "addr",
      value: "HOST:PORT",
      doc: "Address of a Typha to connect to. Default: FELIX_TYPHAADDR. If unset, only files are checked.",
    },
    ...TLS_OPTIONS,
    NODE_TOKEN_OPTION,
  ],
  formats: ["text", "json", "ndjson", "yaml"],
  examples: [
    {
      description: "Check that an agent can connect to Typha, using its settings from the environment",
      command: "bulrushctl debug tls-check --addr 10.0.0.7:5473",
    },
  ],
  nodeArguments: [],
  async run(args, io, format) {
    const client = tlsParameters(args, io);
    // tlsFromParameters throws if the client's TLS settings are incomplete.
    const source = tlsFromParameters({ ...client, tokenFile: nodeTokenFile(args, io) });
    if (source === undefined)
      throw usageError(
        "No TLS settings found: set --ca-file and the other options, or the agent's FELIX_TYPHA* variables",
      );
    const { caFile = "", certFile = "", keyFile = "" } = client;
    const findings = await inspectFiles({ caFile, certFile, keyFile }, Date.now());
    const address = args.get("addr") ?? settingOf(io.env, "FELIX_TYPHAADDR");
    if (address !== undefined && findings.every(({ ok }) => ok)) {
      const clock = systemClock({ keepAlive: true });
      pushAll(findings, await inspectServer({ address: parseServerAddress(address), tls: await source(), clock }));
    }
    if (format === "text") for (const finding of findings) await io.out.write(formatFinding(finding, io));
    else await printItems(io.out, format, findings);
    return findings.every(({ ok }) => ok) ? 0 : 1;
  },
});

function formatFinding({ side, rule, ok, detail }: TLSFinding, { out }: CommandIo): string {
  const mark = ok ? out.style("green", "ok   ") : out.style("red", "FAIL ");
  return `${mark} ${side}: ${rule}: ${detail}\n`;
}
