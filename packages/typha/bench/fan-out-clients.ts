/**
 * Client process of the fan-out benchmark. Runs in lockstep: it requests the next update batch (tick) only after every
 * client has received the previous batch.
 *
 * Arguments: control socket path, sync port, raw TLS (floor) port, clients, ticks per repetition, repetitions.
 * Prints one JSON line with the message size and the server CPU microseconds per client and message, for Typha and for
 * raw TLS writes.
 */
import { once } from "node:events";
import { type Command, dialControl, settle } from "./control.ts";
import { dialBench, dialLight, type LightClient } from "./light-client.ts";
import { newestTick } from "./newest-tick.ts";

const [controlPath = "", ...rest] = process.argv.slice(2);
const [syncPort = 0, floorPort = 0, clientCount = 0, tickCount = 0, repetitions = 0] = rest.map(Number);

const control = await dialControl(controlPath);

// A benchmark round ends when every client has called `onReceived`.
let missing = 0;
let onRound: () => void = () => {};
const onReceived = (): void => {
  if (--missing === 0) onRound();
};
const round = (command: Command): Promise<void> =>
  new Promise((resolve) => {
    missing = clientCount;
    onRound = resolve;
    control.send(command);
  });

let expectedTick = 0;
const handlers = {
  onFrame: (frame: Buffer): void => {
    if (newestTick(frame) === expectedTick) onReceived();
  },
};
const clients: LightClient[] = [];
for (let i = 0; i < clientCount; i += 32) {
  const count = Math.min(32, clientCount - i);
  const connected = await Promise.all(
    Array.from({ length: count }, (_, j) => dialLight(syncPort, `node-${i + j}`, handlers)),
  );
  await Promise.all(connected.map(({ inSync }) => inSync));
  clients.push(...connected);
}
const received = (): number => clients.reduce((sum, client) => sum + client.received(), 0);

/** Connects a raw TLS client that only counts bytes. */
async function connectFloorClient(): Promise<{ expect(bytes: number): void }> {
  let remainingBytes = 0;
  const socket = dialBench(floorPort, (bytes) => {
    remainingBytes -= bytes.length;
    if (remainingBytes === 0) onReceived();
  });
  await once(socket, "secureConnect");
  return { expect: (bytes) => (remainingBytes = bytes) };
}

const floorClients: { expect(bytes: number): void }[] = [];
for (let i = 0; i < clientCount; i++) floorClients.push(await connectFloorClient());

let t = 1;

/** Measures one repetition against Typha, excluding the first update batch and its delayed TCP acknowledgments. */
async function measureTypha(): Promise<{ readonly us: number; readonly bytes: number; readonly frameBytes: number }> {
  await control.request({ do: "prepare", from: t, count: tickCount + 1 });
  expectedTick = t++;
  await round({ do: "tick", t: expectedTick });
  await settle();
  await control.request({ do: "cpu" });
  const before = received();
  for (let i = 0; i < tickCount; i++) {
    expectedTick = t++;
    await round({ do: "tick", t: expectedTick });
  }
  const { cpuUs, frameBytes } = await control.request({ do: "cpu" });
  const messages = tickCount * clientCount;
  return { us: cpuUs / messages, bytes: (received() - before) / messages, frameBytes };
}

async function measureFloor(frameBytes: number): Promise<number> {
  await control.request({ do: "prepare", from: t, count: 0 });
  const floorRound = (): Promise<void> => {
    for (const client of floorClients) client.expect(frameBytes);
    return round({ do: "floor" });
  };
  await floorRound();
  await settle();
  await control.request({ do: "cpu" });
  for (let i = 0; i < tickCount; i++) await floorRound();
  const { cpuUs } = await control.request({ do: "cpu" });
  return cpuUs / (tickCount * clientCount);
}

const typha: number[] = [];
const floor: number[] = [];
let bytes = 0;
// The first repetition is a warm-up. Typha and raw TLS alternate so that machine load affects both equally.
for (let repetition = 0; repetition <= repetitions; repetition++) {
  const measured = await measureTypha();
  const floorUs = await measureFloor(measured.frameBytes);
  bytes = measured.bytes;
  if (repetition === 0) continue;
  typha.push(measured.us);
  floor.push(floorUs);
}
process.stdout.write(`${JSON.stringify({ typha, floor, bytes })}\n`);
process.exit(0);
