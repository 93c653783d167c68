import { hostname } from "node:os";
import { type CancelTimer, systemClock } from "@bulrush/base";
import { SYNC_PORT, SYNCER_TYPES } from "@bulrush/proto";
import { addressServers, createSyncClient, type SyncClientState, tlsFromParameters } from "@bulrush/sync-client";
import type { Command } from "../cli/command.ts";
import type { CommandIo } from "../cli/io.ts";
import { parseChoice, timeoutMsOf, timeoutOption } from "../cli/option-values.ts";
import { reportWarnings } from "../cli/report.ts";
import { inputError, usageError } from "../errors.ts";
import { formatJson } from "../output/json.ts";
import { withOutputFormat } from "../output/format.ts";
import { settingOf, TLS_OPTIONS, tlsParameters } from "../cli/tls-options.ts";

/** How long `--once` waits for the stream to be in sync before it fails, unless `--timeout` is set. */
const DEFAULT_TIMEOUT_SECONDS = 60;

export const watch: Command = withOutputFormat({
  usage: ["watch --syncer TYPE [--addr HOST:PORT] [--scoped] [--once] [--timeout DURATION]"],
  description: [
    'Connect to Typha as a client and print one JSON line per update, {"type":"new|updated|deleted","key","value","revision"}, and per sync status change, {"type":"status","status"}. Each update is printed once, even after a reconnect or a switch to another Typha.',
    "Connection errors are reported on standard error and retried.",
  ],
  options: [
    { name: "syncer", value: "TYPE", doc: `Syncer type: ${SYNCER_TYPES.join(", ")}.` },
    {
      name: "addr",
      value: "HOST:PORT",
      doc: `Typha's sync address. The name may resolve to several replicas. Default: FELIX_TYPHAADDR, else localhost:${SYNC_PORT}.`,
    },
    ...TLS_OPTIONS,
    { name: "token-file", value: "FILE", doc: "Token that proves the node name. Default: FELIX_TYPHATOKENFILE." },
    {
      name: "hostname",
      value: "NAME",
      doc: "Hostname to report to Typha. Default: the local hostname followed by -bulrushctl, or NODE/bulrushctl with a token or --scoped.",
    },
    {
      name: "scoped",
      doc: "Print only the felix keys that one node receives, and address notices. Use --hostname NODE/bulrushctl for another node. Implied by a token.",
    },
    { name: "once", doc: "Print the current state and exit when the stream is in sync." },
    timeoutOption("With --once, time to wait for in-sync", DEFAULT_TIMEOUT_SECONDS),
  ],
  formats: ["ndjson"],
  examples: [
    {
      description: "Watch the updates that this node receives",
      command: "bulrushctl debug watch --syncer felix --scoped",
    },
    {
      description: "List the IP pools in the BGP stream",
      command: "bulrushctl debug watch --syncer bgp --once | grep ippools",
    },
  ],
  canStream: true,
  async run(args, io) {
    const address = args.get("addr") ?? settingOf(io.env, "FELIX_TYPHAADDR") ?? `localhost:${SYNC_PORT}`;
    const tokenFile = args.get("token-file") ?? settingOf(io.env, "FELIX_TYPHATOKENFILE");
    const tls = tlsFromParameters({ ...tlsParameters(args, io), tokenFile });
    const node = settingOf(io.env, "FELIX_FELIXHOSTNAME") ?? hostname();
    const timeoutMs = timeoutMsOf(args, DEFAULT_TIMEOUT_SECONDS);
    if (timeoutMs === 0) throw usageError("--timeout 0 is not a number of seconds in which a stream can sync");
    const syncer = parseChoice("syncer", args.required("syncer"), SYNCER_TYPES);
    if (args.has("scoped") && syncer !== "felix") throw usageError("--scoped requires --syncer felix");
    // A node's token does not grant the full felix stream.
    const isNode = tokenFile !== undefined || args.has("scoped");
    const clock = systemClock({ keepAlive: true });
    const done = Promise.withResolvers<void>();
    let cancel: CancelTimer = () => {};
    const print = async (values: readonly unknown[]): Promise<void> => {
      try {
        for (const value of values) await io.out.write(`${formatJson(value)}\n`);
        await io.out.flush();
      } catch (error) {
        done.reject(error);
      }
    };
    const client = createSyncClient({
      servers: addressServers(address),
      ...(tls !== undefined && { tls }),
      hostname: args.get("hostname") ?? (isNode ? `${node}/bulrushctl` : `${hostname()}-bulrushctl`),
      info: "bulrushctl watch",
      syncer,
      ...(isNode && syncer === "felix" && { scope: { allPeers: false, namespaces: [] } }),
      clock,
      random: Math.random,
      callbacks: {
        onUpdates: (updates) =>
          print(
            updates.map(({ type, path, value, revision }) => ({ type, key: path, value: value ?? null, revision })),
          ),
        onAddressNotices: (notices) => print(notices.map((notice) => ({ type: "address", ...notice }))),
        async onStatusUpdated(status) {
          await print([{ type: "status", status }]);
          if (status === "in-sync" && args.has("once")) done.resolve();
        },
      },
      onStateChange: createErrorReporter(io),
    });
    if (args.has("once"))
      cancel = clock.after(timeoutMs, () => {
        const { lastError, phase, status } = client.state();
        const progress = phase === "connecting" ? "the server has not responded" : `the sync status is ${status}`;
        const reason = lastError?.message ?? progress;
        done.reject(inputError(`Failed to sync with Typha within ${timeoutMs / 1000} s: ${reason}`));
      });
    try {
      client.start();
      await done.promise;
    } finally {
      cancel();
      await client.stop();
    }
    return 0;
  },
});

/** Returns a state listener that prints connection errors, suppressing consecutive duplicates. */
function createErrorReporter(io: CommandIo): (state: SyncClientState) => void {
  let lastReported = "";
  return ({ phase, lastError }) => {
    if (phase === "streaming") lastReported = "";
    if (phase !== "waiting" || lastError === undefined || lastError.message === lastReported) return;
    lastReported = lastError.message;
    reportWarnings([lastError.message], io).catch(() => {});
  };
}
