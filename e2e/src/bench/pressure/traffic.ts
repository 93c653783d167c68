/** The datagrams that the pods of the `pressure` benchmark send, and the servers that answer them. */
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { dnsQuery } from "../../harness/lab/dns-lab.ts";
import type { NetNamespace } from "../../harness/lab/namespace.ts";
import { bindUdp } from "../../harness/lab/udp-socket.ts";

export const ECHO_PORT = 7;
/** The default timeout of glibc's and musl's resolvers. */
const LOOKUP_TIMEOUT_MS = 5000;

/** Echoes datagrams in this process's network namespace until the process ends. */
export async function serveEcho(address: string, port: number): Promise<void> {
  const socket = createSocket("udp4").unref();
  socket.on("message", (bytes, peer) => socket.send(bytes, peer.port, peer.address));
  await once(socket.bind(port, address), "listening");
}

export interface Contact {
  /** The time until the first reply, or undefined if none came. */
  readonly replyMs: number | undefined;
  readonly isFirstPacketLost: boolean;
}

/** Sends a numbered datagram to an echo server every `resendMs`, until one is answered or `signal` aborts. */
export async function contact(
  from: NetNamespace,
  address: string,
  signal: AbortSignal,
  resendMs = 1000,
): Promise<Contact> {
  await using socket = bindUdp(from);
  const startMs = performance.now();
  const replyTimes = new Map<number, number>();
  socket.on("message", (bytes) => replyTimes.set(Number(bytes.toString()), performance.now() - startMs));
  for (let serial = 0; replyTimes.size === 0 && !signal.aborted; serial++) {
    socket.send(String(serial), ECHO_PORT, address);
    await sleep(resendMs);
  }
  // A later datagram can overtake one that the agent holds.
  if (!replyTimes.has(0)) await sleep(resendMs);
  const [replyMs] = replyTimes.values();
  return { replyMs, isFirstPacketLost: !replyTimes.has(0) };
}

/** Sends one query from a new port, as a resolver does. Returns its duration in milliseconds, or undefined on timeout. */
export async function lookUp(
  from: NetNamespace,
  server: string,
  name: string,
  id: number,
): Promise<number | undefined> {
  await using socket = bindUdp(from);
  const startMs = performance.now();
  const signal = AbortSignal.timeout(LOOKUP_TIMEOUT_MS);
  socket.send(dnsQuery(name, id), 53, server);
  try {
    await once(socket, "message", { signal });
    return performance.now() - startMs;
  } catch (error) {
    if (signal.aborted) return undefined;
    throw error;
  }
}
