import { parseArgs } from "node:util";
import { SYNCER_TYPES, type SyncerType } from "@bulrush/proto";
import { parseServerAddresses, type ServerAddress, tlsFromParameters, type TLSParameters } from "@bulrush/sync-client";
import { BAD_BEHAVIORS, type BadBehavior, type LoadPlan } from "./load-plan.ts";

export const HELP: string = `Usage: bulrush-sync-load --server HOST:PORT [--server ...] [options]

Connect many sync clients to Typha and measure propagation latency, optionally with misbehaving clients. The tool does
not write to the datastore, so generate changes separately.

Connect 500 clients to a Typha without TLS:
  bulrush-sync-load --server 127.0.0.1:5473 --clients 500 --seconds 20
Use mutual TLS, four worker processes and eight verifying clients:
  bulrush-sync-load --server typha-1:5473 --server typha-2:5473 --clients 2000 --processes 4 --verifying 8 \\
    --ca ca.crt --cert client.crt --key client.key --server-cn typha-server
Reconnect half of the clients every 5 seconds, and add misbehaving clients:
  bulrush-sync-load --server 127.0.0.1:5473 --clients 400 --storm 200 --storm-every 5 \\
    --slow-reader 5 --black-hole 5 --half-open 50 --garbage 5 --flood 2

Clients:
  --clients N          Number of light clients, which answer pings, send acks and detect sequence gaps, but store no
                       data. Default 100.
  --verifying N        Number of full sync clients. The run fails if their final states differ, or if a key is deleted
                       and recreated with the same value. Default 0.
  --processes N        Number of worker processes. One core can run at least 1,000 light clients. Default 1.
  --dial-rate N        New connections per second, or 0 for no limit. Default 200.
  --ack-every SECONDS  Interval between a light client's acks, or 0 to disable them. Default 1.
  --scoped NODE        Request this node's scoped stream instead of the full stream. If repeated, light clients use the
                       nodes in turn, and verifying clients use the first.
  --syncer NAME        Syncer type: ${SYNCER_TYPES.join(", ")}. Default felix.

Fault injection (N is a number of clients; each records why it was disconnected and then reconnects):
  --slow-reader N      Read only --slow-bytes bytes per second (default 1000).
  --black-hole N       Send a hello and never read, like an unresponsive node.
  --half-open N        Stall partway through the TLS handshake, the HTTP upgrade or a message.
  --garbage N          Send random bytes instead of the TLS handshake, the HTTP upgrade, the hello or a message.
  --flood N            Send pings continuously.
  --storm N            Disconnect N light clients at once, every --storm-every SECONDS (default 10).

TLS (set all or none):
  --ca FILE --cert FILE --key FILE and --server-cn NAME or --server-uri URI

Run:
  --seconds N          Duration of the load. Press Ctrl-C once to end it early, or twice to abort. Default 30.
  --settle SECONDS     Time allowed for all clients to get in sync after fault injection stops. Default 30.
  --json               Print the result as one line of JSON. Progress goes to standard error.
  -h, --help           Show this help.

Latency is measured from when Typha sees a change until a client receives it, and includes any clock skew between them.
Exit codes: 0 success; 1 a client is out of sync, missed a change or has a different state; 2 invalid arguments.
`;

export interface LoadArguments {
  readonly plan: LoadPlan;
  readonly processes: number;
  readonly seconds: number;
  readonly settleSeconds: number;
  readonly isJSON: boolean;
}

const OPTIONS = {
  help: { type: "boolean", short: "h", default: false },
  json: { type: "boolean", default: false },
  server: { type: "string", multiple: true, default: [] as string[] },
  scoped: { type: "string", multiple: true },
  syncer: { type: "string", default: "felix" },
  clients: { type: "string", default: "100" },
  verifying: { type: "string", default: "0" },
  processes: { type: "string", default: "1" },
  "dial-rate": { type: "string", default: "200" },
  "ack-every": { type: "string", default: "1" },
  storm: { type: "string", default: "0" },
  "storm-every": { type: "string", default: "10" },
  "slow-bytes": { type: "string", default: "1000" },
  "slow-reader": { type: "string", default: "0" },
  "black-hole": { type: "string", default: "0" },
  "half-open": { type: "string", default: "0" },
  garbage: { type: "string", default: "0" },
  flood: { type: "string", default: "0" },
  seconds: { type: "string", default: "30" },
  settle: { type: "string", default: "30" },
  ca: { type: "string" },
  cert: { type: "string" },
  key: { type: "string" },
  "server-cn": { type: "string" },
  "server-uri": { type: "string" },
} as const;

/**
 * Parses the command line. Returns undefined for --help.
 *
 * @throws Error if an argument is missing or invalid.
 */
export function readArguments(argv: readonly string[]): LoadArguments | undefined {
  const { values } = parseArgs({ args: [...argv], options: OPTIONS });
  if (values.help) return undefined;
  const servers: readonly ServerAddress[] = values.server.flatMap(parseServerAddresses);
  if (servers.length === 0) throw new Error("--server HOST:PORT is required");
  const integer = (name: keyof typeof OPTIONS, min = 0): number => {
    const text = String(values[name]);
    if (!/^\d{1,7}$/.test(text) || Number(text) < min)
      throw new Error(`--${name} is '${text}', expected an integer of at least ${min}`);
    return Number(text);
  };
  const seconds = (name: keyof typeof OPTIONS): number => {
    const text = String(values[name]);
    if (!/^\d{1,6}(\.\d+)?$/.test(text)) throw new Error(`--${name} is '${text}', expected seconds`);
    return Number(text);
  };
  const tls: TLSParameters = {
    caFile: values.ca,
    certFile: values.cert,
    keyFile: values.key,
    serverCN: values["server-cn"],
    serverURISAN: values["server-uri"],
  };
  // Throws if the TLS options are incomplete. The workers read the files later.
  tlsFromParameters(tls);
  return {
    plan: {
      servers,
      tls,
      syncer: parseSyncer(values.syncer),
      namePrefix: `load-${process.pid}`,
      ...(values.scoped !== undefined && { scopedNodes: values.scoped }),
      light: integer("clients"),
      verifying: integer("verifying"),
      bad: Object.fromEntries(BAD_BEHAVIORS.map((behavior) => [behavior, integer(behavior)])) as Record<
        BadBehavior,
        number
      >,
      storm: integer("storm"),
      stormEveryMs: seconds("storm-every") * 1000,
      dialRate: integer("dial-rate"),
      ackEveryMs: seconds("ack-every") * 1000,
      slowBytesPerSecond: integer("slow-bytes", 1),
    },
    processes: integer("processes", 1),
    seconds: seconds("seconds"),
    settleSeconds: seconds("settle"),
    isJSON: values.json,
  };
}

function parseSyncer(text: string): SyncerType {
  const syncer = SYNCER_TYPES.find((type) => type === text);
  if (syncer === undefined) throw new Error(`--syncer is '${text}', expected one of ${SYNCER_TYPES.join(", ")}`);
  return syncer;
}
