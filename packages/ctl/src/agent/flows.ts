import { printable } from "@bulrush/base";
import type { FlowRecord } from "@bulrush/dataplane";
import type { Arguments, Command } from "../cli/command.ts";
import type { CommandIo } from "../cli/io.ts";
import { formatJson } from "../output/json.ts";
import { outputFormat, outputOption } from "../output/format.ts";
import { streamFromAgent, SOCKET_OPTION } from "./agent-client.ts";

const FORMATS = ["text", "json"] as const;

type Line = FlowRecord | { readonly lost: number };

export const flows: Command = {
  usage: ["flows [--follow] [--socket PATH] [-o FORMAT]"],
  description: [
    "List the flows on this node that were denied or matched a Log rule, with time, endpoint, source, destination, tier, policy and rule. Requires the agent setting FlowLogsLocalReporter=Enabled. The agent keeps the last 1,000 flows.",
    "At most ten packets per second are sampled for each rule, so a flood appears as a few lines. The number of skipped packets is reported when known.",
  ],
  options: [
    { name: "follow", short: "f", doc: "Stream new flows until interrupted." },
    SOCKET_OPTION,
    outputOption(FORMATS, "text"),
  ],
  examples: [
    { description: "Watch denied connections", command: "bulrushctl flows --follow" },
    { description: "Print one JSON object per line", command: "bulrushctl flows --follow -o json" },
  ],
  run: runFlows,
};

async function runFlows(args: Arguments, io: CommandIo): Promise<number> {
  const format = outputFormat(args, FORMATS, "text");
  const path = args.has("follow") ? "/api/v1/flows?follow=1" : "/api/v1/flows";
  await streamFromAgent<Line>(args, path, async (line) => {
    await io.out.write(`${format === "json" ? formatJson(line) : formatLine(line)}\n`);
    await io.out.flush();
  });
  return 0;
}

function formatLine(line: Line): string {
  if ("lost" in line) return `(${line.lost} packets were skipped)`;
  const { atMs, direction, endpoint, packets, policy, rule, tier, verdict } = line;
  const owner = [tier === "" ? "" : `tier ${tier}`, policy].filter((part) => part !== "").join(" ");
  return [
    new Date(atMs).toISOString(),
    verdict === "deny" ? "denied" : "logged",
    direction,
    endpoint === "" ? "-" : printable(endpoint),
    `${formatAddressAndPort(line.source, line.sourcePort)} -> ${formatAddressAndPort(line.destination, line.destinationPort)}`,
    `${line.protocol}${line.icmp === undefined ? "" : ` type ${line.icmp.type} code ${line.icmp.code}`}`,
    `by ${[printable(owner), rule].filter((part) => part !== "").join(" ")}`,
    ...(packets === 1 ? [] : [`(${packets} packets)`]),
  ].join(" ");
}

function formatAddressAndPort(address: string, port: number | undefined): string {
  if (port === undefined) return address;
  return address.includes(":") ? `[${address}]:${port}` : `${address}:${port}`;
}
