import { readSync, writeSync } from "node:fs";
import { must } from "@bulrush/base";
import type { LabHost, LabNetwork, LabPod } from "../../harness/lab/network.ts";
import {
  accept,
  bindAny,
  closeSocket,
  listen,
  openSocket,
  receiveFrom,
  sendTo,
  startConnect,
} from "../../harness/lab/posix.ts";
import type { Packet } from "./history.ts";
import type { ProbedFlow } from "./workload.ts";

const INTERVAL_MS = 40;

/**
 * Sends one packet of every flow every 40 ms, and appends it to `packets`. Each packet carries its index, so that it
 * counts as passed however late it arrives.
 */
export class Probes {
  /** Number of times that every flow has been probed. */
  sweeps = 0;
  readonly #network: LabNetwork;
  readonly #flows: readonly ProbedFlow[];
  readonly #packets: Packet[];
  /** Sockets by endpoint and purpose. A pod that is created again is a new endpoint, and gets new sockets. */
  readonly #sockets = new Map<LabHost | LabPod, Map<string, number>>();
  readonly #timer = setInterval(() => this.#sweep(), INTERVAL_MS);

  constructor(network: LabNetwork, flows: readonly ProbedFlow[], packets: Packet[]) {
    this.#network = network;
    this.#flows = flows;
    this.#packets = packets;
  }

  /** Returns the packets of the last `count` sweeps. */
  recent(count: number): Packet[] {
    return this.#packets.slice(-count * this.#flows.length);
  }

  /** Replaces the connections to and from the pods of `nodes` with new ones. */
  reconnect(nodes: readonly string[]): void {
    for (const { from, name, node } of this.#flows) if (nodes.includes(node)) this.#close(from, `${node} ${name}`);
  }

  stop(): void {
    clearInterval(this.#timer);
    for (const sockets of this.#sockets.values()) for (const fd of sockets.values()) closeSocket(fd);
    this.#sockets.clear();
  }

  #sweep(): void {
    for (const flow of this.#flows) {
      const payload = Buffer.alloc(4);
      payload.writeUInt32BE(this.#packets.push({ atMs: performance.now(), flow, passed: false }) - 1);
      if (flow.kind === "tcp") this.#probeTcp(flow, payload);
      else this.#probeUdp(flow, payload);
    }
    // The next sweep has other source ports, so its packets are new flows.
    for (const { from } of this.#flows) this.#close(from, "sweep");
    this.sweeps++;
  }

  #probeUdp({ from, to, port, kind, node, name }: ProbedFlow, payload: Buffer): void {
    const listener = this.#socket(to, `udp ${port}`, () => bound("datagram", port));
    // The kernel would reuse a port while an earlier flow still has its conntrack entry.
    const sender =
      kind === "new"
        ? this.#socket(from, "sweep", () => bound("datagram", 10_000 + (this.sweeps % 20_000)))
        : this.#socket(from, `${node} ${name}`, () => openSocket(4, "datagram"));
    sendTo(sender, payload, this.#address(to), port);
    for (let datagram = receiveFrom(listener); datagram !== undefined; datagram = receiveFrom(listener)) {
      this.#arrived(datagram.bytes);
      // A reply makes the flow an established connection.
      if (kind === "udp") sendTo(listener, datagram.bytes, datagram.from, datagram.port);
    }
  }

  /** TCP retransmits, so a packet of this flow is lost only if the connection breaks. */
  #probeTcp({ from, to, port, node, name }: ProbedFlow, payload: Buffer): void {
    const listener = this.#socket(to, "listener", () => bound("stream", port));
    const sender = this.#socket(from, `${node} ${name}`, () => {
      const fd = openSocket(4, "stream");
      startConnect(fd, this.#address(to), port);
      return fd;
    });
    try {
      writeSync(sender, payload);
    } catch {
      // The connection is broken or not open yet. A new attempt avoids the backoff of SYN retransmissions.
      this.#close(from, `${node} ${name}`);
    }
    for (let fd = accept(listener); fd !== undefined; fd = accept(listener)) {
      this.#close(to, "accepted");
      this.#socketsOf(to).set("accepted", fd);
    }
    const accepted = this.#socketsOf(to).get("accepted");
    try {
      while (accepted !== undefined && readSync(accepted, payload) > 0) this.#arrived(payload);
    } catch {
      // Nothing more has arrived.
    }
  }

  #arrived(payload: Buffer): void {
    must(this.#packets[payload.readUInt32BE()], "the packet").passed = true;
  }

  #endpoint(name: string): LabHost | LabPod {
    return must(this.#network.pod(name) ?? this.#network.host(name), name);
  }

  #address(name: string) {
    return must(this.#endpoint(name).plan.addresses[0], `the address of ${name}`);
  }

  #socketsOf(name: string): Map<string, number> {
    const endpoint = this.#endpoint(name);
    const sockets = this.#sockets.get(endpoint) ?? new Map<string, number>();
    this.#sockets.set(endpoint, sockets);
    return sockets;
  }

  #socket(name: string, purpose: string, open: () => number): number {
    const fd = this.#socketsOf(name).get(purpose) ?? this.#endpoint(name).namespace.run(open);
    this.#socketsOf(name).set(purpose, fd);
    return fd;
  }

  #close(name: string, purpose: string): void {
    const fd = this.#socketsOf(name).get(purpose);
    if (fd !== undefined) closeSocket(fd);
    this.#socketsOf(name).delete(purpose);
  }
}

function bound(kind: "datagram" | "stream", port: number): number {
  const fd = openSocket(4, kind);
  bindAny(fd, 4, port);
  if (kind === "stream") listen(fd, 16);
  return fd;
}
