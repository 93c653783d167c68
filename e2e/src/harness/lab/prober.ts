import type { Address } from "@bulrush/ip";
import { activeClock } from "./active-clock.ts";
import { encodeEcho, isEchoReply } from "./icmp-packet.ts";
import type { NetNamespace } from "./namespace.ts";
import {
  accept,
  bindAny,
  closeSocket,
  IPPROTO_ICMP,
  IPPROTO_ICMPV6,
  IPPROTO_SCTP,
  listen,
  openSocket,
  type PollEntry,
  POLLERR,
  POLLHUP,
  POLLIN,
  POLLOUT,
  pollSockets,
  receiveFrom,
  sendTo,
  socketError,
  startConnect,
} from "./posix.ts";
import { decodeSctpPacket, encodeSctpPacket } from "./sctp-packet.ts";

export type ProbeProtocol = "TCP" | "UDP" | "SCTP";

/**
 * "SCTP" exchanges raw packets, which works on a kernel without an SCTP stack. "SCTP socket" uses the kernel's stack.
 */
export type SocketProtocol = ProbeProtocol | "SCTP socket";

/** One attempt to reach a port. */
export interface Probe {
  readonly from: NetNamespace;
  readonly to: Address;
  /** The probe's protocol. "ICMP" sends an echo request in the destination's IP family. */
  readonly protocol: SocketProtocol | "ICMP";
  /** Destination port. Ignored for ICMP. */
  readonly port: number;
  /** Source port. By default UDP cycles through {@link UDP_PORTS} and TCP uses an ephemeral port. */
  readonly sourcePort?: number;
  /** The source address of a probe with a source port. By default the kernel chooses it. */
  readonly source?: Address | undefined;
  /** UDP or ICMP payload size; 13 bytes is the default and minimum. Use a size above the MTU to test fragments. */
  readonly payloadBytes?: number;
  /**
   * Whether the probe is expected to connect. A probe that is expected to fail waits only `dropTimeoutMs` instead of
   * `connectTimeoutMs`. The actual result is reported either way.
   */
  readonly expect?: boolean;
  /** Whether a UDP probe succeeds as soon as a listener receives it, even if the reply is lost. */
  readonly oneWay?: boolean;
}

export interface ProberOptions {
  /** Timeout for a probe that is expected to connect. Defaults to 4000 ms. */
  readonly connectTimeoutMs?: number;
  /** Timeout for a probe that is expected to be dropped. Defaults to 250 ms. */
  readonly dropTimeoutMs?: number;
}

interface Listener {
  readonly fd: number;
  readonly family: 4 | 6;
  readonly kind: "stream" | "udp" | "sctp";
  readonly ports: Set<number>;
}

interface Attempt {
  readonly probe: Probe;
  readonly index: number;
  fd: number;
  readonly startedMs: number;
  readonly tag: number;
  readonly payload: Buffer;
  sends: number;
  nextSendMs: number;
  /** The errno of a TCP connect that failed immediately. SO_ERROR does not report it, and poll shows only POLLHUP. */
  errno: number;
}

const ECONNRESET = 104;
/** ENETUNREACH and EHOSTUNREACH. They indicate a route that is not programmed yet, rather than a policy verdict. */
const UNREACHABLE_ERRNOS: ReadonlySet<number> = new Set([101, 113]);
const UNREACHABLE_RETRY_MS = 50;
const PAYLOAD = Buffer.from("bulrush-probe");
const RESEND_MS = [0, 120, 400, 1000, 2000];
const MAX_IN_FLIGHT = 400;
const BACKLOG = 1024;
/**
 * Source ports that UDP probes cycle through. An ephemeral port could repeat within seconds and match an established
 * conntrack entry, which by design survives policy changes.
 */
const UDP_PORTS = { first: 10_000, last: 60_000 };

/**
 * Owns every pod's listening sockets and tests connectivity between pods. Each socket is created in its pod's network
 * namespace and then used from this process.
 *
 * A probe succeeds when the TCP handshake completes, a UDP or ICMP echo returns, or an SCTP INIT gets an INIT ACK.
 */
export class Prober {
  readonly #listeners = new Map<NetNamespace, Listener[]>();
  readonly #nowMs = activeClock();
  readonly #options: Required<ProberOptions>;
  #nextTag = 1;
  #nextSctpPort = 20_000;
  #nextUdpPort = UDP_PORTS.first;

  constructor(options: ProberOptions = {}) {
    this.#options = { connectTimeoutMs: 4000, dropTimeoutMs: 250, ...options };
  }

  /** Listens on a port of every address in the network namespace. */
  serve(namespace: NetNamespace, protocol: SocketProtocol, port: number): void {
    const listeners = this.#listeners.get(namespace) ?? [];
    this.#listeners.set(namespace, listeners);
    if (protocol === "SCTP") {
      for (const family of [4, 6] as const) {
        let raw = listeners.find((listener) => listener.kind === "sctp" && listener.family === family);
        if (raw === undefined) {
          const fd = namespace.run(() => openSocket(family, "raw", IPPROTO_SCTP));
          raw = { fd, family, kind: "sctp", ports: new Set() };
          listeners.push(raw);
        }
        raw.ports.add(port);
      }
      return;
    }
    const fd = namespace.run(() => {
      const socket = openTransportSocket(6, protocol);
      bindAny(socket, 6, port);
      if (isStream(protocol)) listen(socket, BACKLOG);
      return socket;
    });
    listeners.push({ fd, family: 6, kind: isStream(protocol) ? "stream" : "udp", ports: new Set([port]) });
  }

  /** Closes the listening sockets in a network namespace. */
  remove(namespace: NetNamespace): void {
    for (const listener of this.#listeners.get(namespace) ?? []) closeSocket(listener.fd);
    this.#listeners.delete(namespace);
  }

  close(): void {
    for (const namespace of this.#listeners.keys()) this.remove(namespace);
  }

  /** Runs the probes in concurrent batches and returns whether each probe connected, in input order. */
  async run(probes: readonly Probe[]): Promise<boolean[]> {
    const results = Array.from({ length: probes.length }, () => false);
    for (let start = 0; start < probes.length; start += MAX_IN_FLIGHT)
      await this.#runBatch(probes.slice(start, start + MAX_IN_FLIGHT), start, results);
    return results;
  }

  async #runBatch(probes: readonly Probe[], offset: number, results: boolean[]): Promise<void> {
    const open = new Map<number, Attempt>();
    for (const [i, probe] of probes.entries()) {
      const attempt = this.#start(probe, offset + i);
      open.set(attempt.fd, attempt);
    }
    try {
      while (open.size > 0) {
        this.#step(open, results);
        const nowMs = this.#nowMs();
        for (const attempt of open.values()) {
          const timeoutMs =
            attempt.probe.expect === false ? this.#options.dropTimeoutMs : this.#options.connectTimeoutMs;
          if (nowMs - attempt.startedMs > timeoutMs) this.#finish(open, attempt);
        }
        await new Promise((resolve) => setImmediate(resolve));
      }
    } finally {
      for (const attempt of open.values()) this.#finish(open, attempt);
    }
  }

  #start(probe: Probe, index: number): Attempt {
    const startedMs = this.#nowMs();
    const fd = probe.from.run(() => openProbeSocket(this.#withSourcePort(probe)));
    const payload = probe.oneWay
      ? Buffer.from(`one-way ${this.#nextTag}`)
      : Buffer.alloc(Math.max(PAYLOAD.length, probe.payloadBytes ?? 0), PAYLOAD);
    return { probe, index, fd, startedMs, tag: this.#nextTag++, payload, sends: 0, nextSendMs: startedMs, errno: 0 };
  }

  #withSourcePort(probe: Probe): Probe {
    if (probe.protocol !== "UDP" || probe.sourcePort !== undefined) return probe;
    const served = this.#listeners.get(probe.from) ?? [];
    let sourcePort: number;
    do {
      sourcePort = this.#nextUdpPort;
      this.#nextUdpPort = sourcePort === UDP_PORTS.last ? UDP_PORTS.first : sourcePort + 1;
    } while (served.some(({ kind, ports }) => kind === "udp" && ports.has(sourcePort)));
    return { ...probe, sourcePort };
  }

  /** Runs one polling iteration: sends due probes, reads replies, and responds on the listening sockets. */
  #step(open: Map<number, Attempt>, results: boolean[]): void {
    const listeners = [...this.#listeners.values()].flat();
    const nowMs = this.#nowMs();
    for (const attempt of open.values()) if (nowMs >= attempt.nextSendMs) this.#send(attempt, nowMs);
    const attempts = [...open.values()];
    const ready = pollSockets(
      [...listeners.map(({ fd }) => ({ fd, events: POLLIN })), ...attempts.map(toPollEntry)],
      2,
    );
    for (const [i, attempt] of attempts.entries()) {
      const events = ready[listeners.length + i] ?? 0;
      if (events === 0) continue;
      const verdict = this.#read(attempt, events);
      if (verdict === "retry") this.#reconnect(open, attempt);
      if (verdict === undefined || verdict === "retry") continue;
      results[attempt.index] = verdict;
      this.#finish(open, attempt);
    }
    const onDatagram = (bytes: Buffer): void => {
      const attempt = open.values().find(({ probe, payload }) => probe.oneWay && payload.equals(bytes));
      if (attempt === undefined) return;
      results[attempt.index] = true;
      this.#finish(open, attempt);
    };
    for (const [i, listener] of listeners.entries())
      if (((ready[i] ?? 0) & POLLIN) !== 0) respond(listener, onDatagram);
  }

  #send(attempt: Attempt, nowMs: number): void {
    const { probe, fd } = attempt;
    if (isStream(probe.protocol)) {
      attempt.nextSendMs = Number.POSITIVE_INFINITY;
      attempt.errno = startConnect(fd, probe.to, probe.port);
      return;
    }
    attempt.sends++;
    const next = RESEND_MS[attempt.sends];
    attempt.nextSendMs = next === undefined ? Number.POSITIVE_INFINITY : attempt.startedMs + next;
    if (nowMs < attempt.startedMs) return;
    if (probe.protocol === "UDP") {
      sendTo(fd, attempt.payload, probe.to, probe.port);
      return;
    }
    if (probe.protocol === "ICMP") {
      sendTo(fd, encodeEcho(probe.to.family, attempt.tag, attempt.payload), probe.to, 0);
      return;
    }
    // Use a new source port for each SCTP INIT, so that a retransmission does not match an earlier flow.
    const sourcePort = probe.sourcePort ?? this.#nextSctpPort++;
    if (this.#nextSctpPort > 60_000) this.#nextSctpPort = 20_000;
    const packet = encodeSctpPacket({
      sourcePort,
      destinationPort: probe.port,
      verificationTag: 0,
      chunk: "init",
      initiateTag: attempt.tag,
    });
    sendTo(fd, packet, probe.to, 0);
  }

  #read(attempt: Attempt, events: number): boolean | "retry" | undefined {
    if (isStream(attempt.probe.protocol)) {
      if ((events & (POLLOUT | POLLERR | POLLHUP)) === 0) return undefined;
      const errno = attempt.errno === 0 ? socketError(attempt.fd) : attempt.errno;
      if (UNREACHABLE_ERRNOS.has(errno) && attempt.probe.expect !== false) {
        return "retry";
      }
      // ECONNRESET means that our listener accepted and closed the connection. A rejected SYN yields ECONNREFUSED.
      return errno === 0 || errno === ECONNRESET;
    }
    const { family } = attempt.probe.to;
    for (let datagram = receiveFrom(attempt.fd); datagram !== undefined; datagram = receiveFrom(attempt.fd)) {
      if (attempt.probe.protocol === "UDP") return datagram.bytes.equals(attempt.payload);
      const bytes = withoutHeader(datagram.bytes, family);
      if (attempt.probe.protocol === "ICMP") {
        if (isEchoReply(family, bytes, attempt.tag, attempt.payload)) return true;
        continue;
      }
      const packet = decodeSctpPacket(bytes);
      if (packet?.chunk === "init-ack" && packet.verificationTag === attempt.tag) return true;
    }
    return undefined;
  }

  /** Schedules another TCP connect on a new socket, because a socket's state is unspecified after a failed connect. */
  #reconnect(open: Map<number, Attempt>, attempt: Attempt): void {
    this.#finish(open, attempt);
    attempt.fd = attempt.probe.from.run(() => openProbeSocket(attempt.probe));
    attempt.nextSendMs = this.#nowMs() + UNREACHABLE_RETRY_MS;
    attempt.errno = 0;
    open.set(attempt.fd, attempt);
  }

  #finish(open: Map<number, Attempt>, attempt: Attempt): void {
    open.delete(attempt.fd);
    closeSocket(attempt.fd, { reset: isStream(attempt.probe.protocol) });
  }
}

/** Returns a probe's poll entry. A TCP socket awaiting a retry would report POLLHUP, so it is skipped with fd -1. */
function toPollEntry({ fd, probe, nextSendMs }: Attempt): PollEntry {
  if (!isStream(probe.protocol)) return { fd, events: POLLIN };
  return { fd: nextSendMs === Number.POSITIVE_INFINITY ? fd : -1, events: POLLOUT };
}

/** Opens a probe's sending socket. Must be called in the source's network namespace. */
function openProbeSocket({ protocol, source, sourcePort, to }: Probe): number {
  const { family } = to;
  if (protocol === "ICMP") return openSocket(family, "raw", family === 4 ? IPPROTO_ICMP : IPPROTO_ICMPV6);
  if (protocol === "SCTP") return openSocket(family, "raw", IPPROTO_SCTP);
  const fd = openTransportSocket(family, protocol);
  if (sourcePort !== undefined) bindAny(fd, family, sourcePort, source);
  return fd;
}

function isStream(protocol: Probe["protocol"]): boolean {
  return protocol === "TCP" || protocol === "SCTP socket";
}

/** Opens a TCP, UDP or SCTP socket in the calling thread's network namespace. */
export function openTransportSocket(family: 4 | 6, protocol: Exclude<SocketProtocol, "SCTP">): number {
  return openSocket(family, isStream(protocol) ? "stream" : "datagram", protocol === "SCTP socket" ? IPPROTO_SCTP : 0);
}

/** Strips the IP header, which raw IPv4 sockets include and raw IPv6 sockets do not. */
function withoutHeader(bytes: Buffer, family: 4 | 6): Buffer {
  return family === 4 ? bytes.subarray((bytes.readUInt8(0) & 15) * 4) : bytes;
}

function respond(listener: Listener, onDatagram: (bytes: Buffer) => void): void {
  if (listener.kind === "stream") {
    for (let fd = accept(listener.fd); fd !== undefined; fd = accept(listener.fd)) closeSocket(fd, { reset: true });
    return;
  }
  for (let datagram = receiveFrom(listener.fd); datagram !== undefined; datagram = receiveFrom(listener.fd)) {
    if (listener.kind === "udp") {
      onDatagram(datagram.bytes);
      sendTo(listener.fd, datagram.bytes, datagram.from, datagram.port, 6);
      continue;
    }
    const init = decodeSctpPacket(withoutHeader(datagram.bytes, listener.family));
    if (init?.chunk !== "init" || !listener.ports.has(init.destinationPort)) continue;
    const reply = encodeSctpPacket({
      sourcePort: init.destinationPort,
      destinationPort: init.sourcePort,
      verificationTag: init.initiateTag,
      chunk: "init-ack",
      initiateTag: 1,
    });
    sendTo(listener.fd, reply, datagram.from, 0);
  }
}
