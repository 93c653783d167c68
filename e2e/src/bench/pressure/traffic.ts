/** The datagrams that the pods of the `pressure` benchmark send, and the servers that answer them. */
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { must } from "@bulrush/base";
import { parseAddress } from "@bulrush/ip";
import { dnsQuery } from "../../harness/lab/dns-lab.ts";
import type { NetNamespace } from "../../harness/lab/namespace.ts";
import { closeSocket, openSocket, type PollEntry, POLLIN, pollSockets, sendTo } from "../../harness/lab/posix.ts";
import { bindUdp } from "../../harness/lab/udp-socket.ts";

export const ECHO_PORT = 7;
/** The default timeout of glibc's and musl's resolvers. */
const LOOKUP_TIMEOUT_MS = 5000;
const POLL_MS = 4;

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

interface Lookups {
  readonly server: string;
  readonly name: string;
  readonly count: number;
  readonly perSecond: number;
}

/**
 * Sends each query from a new port, as a resolver does. Returns the durations, in milliseconds, of the lookups that did
 * not time out. Node's sockets would take so much CPU time that this process would delay the answers itself.
 */
export async function lookUp(from: NetNamespace, { count, name, perSecond, server }: Lookups): Promise<number[]> {
  const address = must(parseAddress(server), server);
  const pending = new Set<PollEntry & { readonly sentAtMs: number }>();
  const durations: number[] = [];
  const startMs = performance.now();
  let sent = 0;
  const sendDue = (): void => {
    const due = Math.min(count, ((performance.now() - startMs) * perSecond) / 1000);
    for (; sent < due; sent++) {
      const fd = openSocket(4, "datagram");
      pending.add({ fd, events: POLLIN, sentAtMs: performance.now() });
      sendTo(fd, dnsQuery(name, sent), address, 53);
    }
  };
  while (sent < count || pending.size > 0) {
    from.run(sendDue);
    await sleep(POLL_MS);
    const lookups = [...pending];
    const events = pollSockets(lookups, 0);
    const nowMs = performance.now();
    for (const [i, lookup] of lookups.entries()) {
      const elapsedMs = nowMs - lookup.sentAtMs;
      const isInTime = elapsedMs <= LOOKUP_TIMEOUT_MS;
      if (isInTime && events[i] !== POLLIN) continue;
      if (isInTime) durations.push(elapsedMs);
      pending.delete(lookup);
      closeSocket(lookup.fd);
    }
  }
  return durations;
}
