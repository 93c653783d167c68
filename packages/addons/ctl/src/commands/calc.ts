import { printable } from "@bulrush/base";
import type { CalcMessage } from "@bulrush/calc";
import { budgetFromEnvironment } from "@bulrush/datastore";
import { createWireValidator } from "@bulrush/convert";
import { formatIssue } from "@bulrush/model";
import type { Arguments, Command } from "../cli/command.ts";
import type { CommandIo } from "../cli/io.ts";
import { usageError } from "../errors.ts";
import { parseStreamLine } from "../input/kv-line.ts";
import { readLines } from "../input/lines.ts";
import { FILE_OPTION, readManifestPaths } from "../input/manifests.ts";
import { StreamedHost } from "../input/streamed-host.ts";
import { printItems, withOutputFormat } from "../output/format.ts";

export const calc: Command = withOutputFormat({
  usage: ["calc -f PATH --hostname HOST [-o FORMAT]", "calc --stream --hostname HOST [-f PATH] [-o FORMAT]"],
  description: [
    "Run one host's calculation graph on the manifests and print the messages that it sends to the dataplane. Messages are in dependency order: IP sets, then policies and profiles, then endpoints.",
    'With --stream, read one key-value pair per line from standard input, in the format that convert prints: {"key": "/calico/v1/...", "value": ...}. A null value deletes the key, and an array is a batch. The graph is in sync at the end of the input or after the line {"status": "in-sync"}; from then on it is flushed after every line. With -f, the manifests are loaded first and the graph is in sync before the stream is read.',
    'The host name "*" treats every endpoint as local, as explain does.',
  ],
  options: [
    FILE_OPTION,
    { name: "hostname", value: "HOST", doc: "Name of the Node to compute messages for." },
    { name: "stream", doc: "Read key-value pairs from standard input." },
  ],
  formats: ["ndjson", "json", "yaml"],
  examples: [
    {
      description: "List the policies that are active on a host",
      command: `bulrushctl debug calc -f cluster/ --hostname node-1 | jq 'select(.msg == "ActivePolicyUpdate")'`,
    },
    {
      description: "Show how a stream of updates affects a host",
      command: `bulrushctl debug calc -f cluster/ --stream --hostname node-1 < changes.ndjson`,
    },
  ],
  canStream: true,
  async run(args, io, format) {
    const hostname = args.required("hostname");
    const paths = args.all("file");
    if (args.has("stream")) {
      if (paths.includes("-")) throw usageError("-f - and --stream cannot both read standard input");
    } else if (paths.length === 0) throw usageError("-f PATH or --stream is required");
    const host = new StreamedHost(hostname, undefined, budgetFromEnvironment(io.env));
    await printItems(io.out, format, calculateMessages(host, args, io));
    return 0;
  },
});

/**
 * Yields the calculation graph's messages lazily, so that long streams use bounded memory. Invalid input is reported on
 * standard error and fails the command, but processing continues.
 */
async function* calculateMessages(host: StreamedHost, args: Arguments, io: CommandIo): AsyncGenerator<CalcMessage> {
  const paths = args.all("file");
  if (paths.length > 0) {
    host.onUpdates((await readManifestPaths(paths, io)).updates);
    yield* host.setInSync();
  }
  if (!args.has("stream")) return;
  const diagnostics: string[] = [];
  const validate = createWireValidator((update, issues, outcome) => {
    for (const issue of issues) diagnostics.push(`${update.path}: ${formatIssue(issue)} (${outcome})`);
  });
  let isEmpty = paths.length === 0;
  for await (const { number, text } of readLines("-", io)) {
    const item = parseStreamLine(text);
    isEmpty = false;
    if (item.type === "invalid") diagnostics.push(item.message);
    else if (item.type === "updates") {
      host.onUpdates(validate(item.updates));
      for (const key of item.unknownKeys) diagnostics.push(`"${key}" is not a known key; skipped`);
    } else if (item.status === "in-sync") yield* host.setInSync();
    else host.onStatusUpdated(item.status);
    if (diagnostics.length > 0) io.failAtExit("Some lines of standard input could not be used");
    for (const diagnostic of diagnostics.splice(0))
      await io.err.write(`line ${number} of standard input: ${printable(diagnostic)}\n`);
    yield* host.flush();
  }
  if (isEmpty) io.failAtExit("Standard input contains no key-value pairs");
  yield* host.setInSync();
}
