/**
 * A TCP prober that runs in the network namespace of a pod or host. Arguments: `once` or `repeat`, and `Target[]` as
 * JSON. It prints a line when it has started, and finally one `Outcomes` per target as JSON. With `repeat` it keeps
 * probing until its standard input closes.
 */
import { once } from "node:events";
import { connect } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";

/** A TCP echo server. */
export interface Target {
  readonly host: string;
  readonly port: number;
  readonly localAddress?: string;
}

/**
 * Number of connections by result: `open` (the payload came back), `dropped` (the first SYN got no reply), `broken`
 * (connected, but the payload did not come back), or the error code of a failed connect.
 */
export type Outcomes = Record<string, number>;

/** The connect timeout is shorter than TCP's first retransmission at 1 s (RFC 6298), which would hide a lost packet. */
const CONNECT_TIMEOUT_MS = 900;
const ECHO_TIMEOUT_MS = 10_000;
const INTERVAL_MS = 100;
/** The payload spans several full-size packets, to expose a wrong MTU. */
const PAYLOAD = Buffer.alloc(4096);

/** Connects to a TCP echo server, waits for the `hold` promise, then checks that a payload is echoed back. */
function probe(target: Target, hold?: Promise<unknown>): Promise<string> {
  const { promise, resolve } = Promise.withResolvers<string>();
  const socket = connect(target);
  let connected = false;
  // If this process is starved of CPU, the timeout can fire after the kernel has completed the TCP handshake.
  // setImmediate lets Node deliver the pending connect event before the probe is reported as dropped.
  socket.once("connectionAttempt", () =>
    setTimeout(() => setImmediate(() => connected || resolve("dropped")), CONNECT_TIMEOUT_MS).unref(),
  );
  socket.once("connect", () => {
    connected = true;
    void Promise.resolve(hold).then(() => socket.setTimeout(ECHO_TIMEOUT_MS, () => resolve("broken")).write(PAYLOAD));
  });
  socket.on("data", () => socket.bytesRead === PAYLOAD.length && resolve("open"));
  socket.on("error", (error: NodeJS.ErrnoException) => resolve(connected ? "broken" : String(error.code)));
  socket.once("close", () => resolve("broken"));
  return promise.finally(() => socket.destroy());
}

async function probeTarget(target: Target, stopped: Promise<unknown> | undefined): Promise<Outcomes> {
  // In `repeat` mode, the first connection stays open until probing stops, to test a long-lived connection.
  const probes = [probe(target, stopped)];
  if (stopped !== undefined)
    while (!process.stdin.readableEnded) {
      probes.push(probe(target));
      await sleep(INTERVAL_MS);
    }
  const outcomes: Outcomes = {};
  for (const outcome of await Promise.all(probes)) outcomes[outcome] = (outcomes[outcome] ?? 0) + 1;
  return outcomes;
}

const [mode, targets = ""] = process.argv.slice(2);
const stopped = mode === "repeat" ? once(process.stdin.resume(), "end") : undefined;
const results = Promise.all((JSON.parse(targets) as Target[]).map((target) => probeTarget(target, stopped)));
process.stdout.write("started\n");
process.stdout.write(`${JSON.stringify(await results)}\n`);
