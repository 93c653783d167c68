/**
 * Stands for the other nodes of one Typha: `clients.ts PLAN`, with a {@link ClientsPlan} as JSON. Prints "in sync" when
 * all clients are, and a {@link ClientsSummary} on SIGINT.
 */
import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { must, seededRandom } from "@bulrush/base";
import { type TLSParameters, tlsFromParameters } from "@bulrush/sync-client";
import { Dialer } from "../../load/dialer.ts";
import { FrameDecoder } from "../../load/frame-decoder.ts";
import { LightClient } from "../../load/light-client.ts";
import { LoadRecord } from "../../load/load-record.ts";
import { CalicoClient } from "./calico-client.ts";

export interface ClientsPlan {
  readonly isCalico: boolean;
  readonly port: number;
  readonly tls: TLSParameters;
  readonly hostnames: readonly string[];
}

export interface ClientsSummary {
  readonly disconnects: number;
  /** The mean number of bytes that a client has received since all were in sync. */
  readonly bytes: number;
}

const DIAL_INTERVAL_MS = 20;
const ACK_INTERVAL_MS = 1000;
const RECOVERY_TIMEOUT_MS = 180_000;

const { isCalico, port, tls, hostnames } = JSON.parse(must(process.argv[2], "a plan")) as ClientsPlan;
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

function startLightClient(name: string): LightClient {
  const client = new LightClient({ ...shared, name, syncer: "felix", scoped: true });
  client.start();
  setInterval(() => {
    client.tick(Date.now(), true);
    client.ack();
  }, ACK_INTERVAL_MS);
  return client;
}

const [light, calico]: [LightClient[], CalicoClient[]] = [[], []];
const receivedBytes = (): number => calico.reduce((sum, { bytes }) => sum + bytes, record.bytes);
const countUnsynced = (): number => [...light, ...calico].filter(({ isInSync }) => !isInSync).length;

for (const name of hostnames) {
  if (isCalico)
    calico.push(
      new CalicoClient(
        dialer.dial(server, () => {}),
        name,
      ),
    );
  else light.push(startLightClient(name));
  await sleep(DIAL_INTERVAL_MS);
}
while (countUnsynced() > 0) await sleep(100);
const snapshotBytes = receivedBytes();
console.log("in sync");

await once(process, "SIGINT");
// On a saturated machine, this idle-priority process can be starved until its connections time out.
const deadlineMs = Date.now() + RECOVERY_TIMEOUT_MS;
while (countUnsynced() > 0 && Date.now() < deadlineMs) await sleep(100);
const reasons = `Disconnects by reason: ${JSON.stringify(record.disconnects)}`;
if (record.gaps > 0) throw new Error(`${record.gaps} deltas were out of sequence. ${reasons}`);
if (countUnsynced() > 0)
  throw new Error(`${countUnsynced()} clients are not in sync after ${RECOVERY_TIMEOUT_MS} ms. ${reasons}`);
const summary: ClientsSummary = {
  disconnects: Math.max(0, record.dials - light.length),
  bytes: (receivedBytes() - snapshotBytes) / hostnames.length,
};
console.log(JSON.stringify(summary));
process.exit(0);
