/**
 * Stands for the other nodes of one Typha. Run it as `clients.ts PLAN`, with a {@link ClientsPlan} as JSON. It answers
 * each {@link ClientsCommand} on the IPC channel with a {@link ClientsSummary}.
 */
import { createPrivateKey } from "node:crypto";
import { on } from "node:events";
import { readFileSync } from "node:fs";
import { monitorEventLoopDelay } from "node:perf_hooks";
import { setTimeout as sleep } from "node:timers/promises";
import { must, seededRandom } from "@bulrush/base";
import { type TLSParameters, tlsFromParameters } from "@bulrush/sync-client";
import { Dialer } from "../../load/dialer.ts";
import { FrameDecoder } from "../../load/frame-decoder.ts";
import { LightClient } from "../../load/light-client.ts";
import { LoadRecord } from "../../load/load-record.ts";
import { CalicoClient } from "./calico-client.ts";
import { tokenOf } from "./token.ts";

export interface ClientsPlan {
  readonly isCalico: boolean;
  readonly port: number;
  readonly tls: TLSParameters;
  /** The file with the key that signs ServiceAccount tokens. */
  readonly keyFile: string;
  readonly hostnames: readonly string[];
  /** The pause between two clients' first dials. */
  readonly dialIntervalMs: number;
}

/** `reconnect` drops all connections at once, and is only for Bulrush. `wait` changes nothing. */
export type ClientsCommand = "connect" | "reconnect" | "wait";

/** Sent when all clients are in sync, or after two minutes. The counts are those since the previous summary. */
export interface ClientsSummary {
  /** The time since the command. */
  readonly seconds: number;
  readonly unsynced: number;
  /** Timeouts, rejections and other lost connections, without those of `reconnect`. */
  readonly disconnects: number;
  /** The same, counted by the server's code, or by the error and the connection's phase. */
  readonly reasons: Readonly<Record<string, number>>;
  /** The longest turn of this process's event loop. A client reads and answers once per turn. */
  readonly longestStallSeconds: number;
  /** Deltas that were out of sequence. */
  readonly gaps: number;
  /** The mean number of bytes that a client has received. */
  readonly bytes: number;
  /** The number of key-value updates that all clients have received. Calico's clients count none. */
  readonly updates: number;
}

/** An agent's `ReportSender` acknowledges new data at most this often. */
const ACK_INTERVAL_MS = 100;
const STALL_RESOLUTION_MS = 100;
const TIMEOUT_MS = 120_000;

const { isCalico, port, tls, keyFile, hostnames, dialIntervalMs } = JSON.parse(
  must(process.argv[2], "a plan"),
) as ClientsPlan;
const server = { host: "127.0.0.1", port };
const dialer = new Dialer(await tlsFromParameters(tls)?.());
const record = new LoadRecord();
const shared = {
  servers: [server],
  firstServer: 0,
  dialer,
  decoder: new FrameDecoder(),
  record,
  random: seededRandom(1),
};
const key = createPrivateKey(readFileSync(keyFile));
const light = (isCalico ? [] : hostnames).map(
  (name) =>
    new LightClient({ ...shared, name, syncer: "felix", scoped: true, token: tokenOf(key, "bulrush-typha", name) }),
);
const calico: CalicoClient[] = [];
const countUnsynced = (): number => [...light, ...calico].filter(({ isInSync }) => !isInSync).length;

async function connect(): Promise<void> {
  for (const [i, name] of hostnames.entries()) {
    const client = light[i];
    if (client === undefined)
      calico.push(
        new CalicoClient(
          dialer.dial(server, () => {}),
          name,
        ),
      );
    else {
      client.start();
      client.tick(Date.now(), true);
      setInterval(() => {
        client.tick(Date.now(), true);
        client.ack();
      }, ACK_INTERVAL_MS);
    }
    if (dialIntervalMs > 0) await sleep(dialIntervalMs);
  }
}

const loopDelay = monitorEventLoopDelay({ resolution: STALL_RESOLUTION_MS });
loopDelay.enable();
let before = { gaps: 0, bytes: 0, updates: 0 };
for await (const [command] of on(process, "message")) {
  const startMs = performance.now();
  if (command === "connect") await connect();
  if (command === "reconnect")
    for (const client of light) {
      client.drop();
      client.tick(Date.now(), true);
    }
  // A stall that ends with this command is recorded only in the next turn.
  if (command === "wait") await sleep(STALL_RESOLUTION_MS);
  // On a saturated machine, an idle-priority process can be starved until its connections time out.
  while (countUnsynced() > 0 && performance.now() < startMs + TIMEOUT_MS) await sleep(20);
  const { "dropped by client": _, ...reasons } = record.disconnects;
  for (const reason of Object.keys(reasons)) delete record.disconnects[reason];
  const disconnects = Object.values(reasons).reduce((sum, count) => sum + count, 0);
  const now = {
    gaps: record.gaps,
    bytes: calico.reduce((sum, { bytes }) => sum + bytes, record.bytes),
    updates: record.kvs,
  };
  if (disconnects > 0) console.error(`Disconnects: ${JSON.stringify(reasons)}`);
  const summary: ClientsSummary = {
    seconds: (performance.now() - startMs) / 1000,
    unsynced: countUnsynced(),
    disconnects,
    reasons,
    longestStallSeconds: loopDelay.max / 1e9,
    gaps: now.gaps - before.gaps,
    bytes: (now.bytes - before.bytes) / hostnames.length,
    updates: now.updates - before.updates,
  };
  before = now;
  loopDelay.reset();
  process.send?.(summary);
}
