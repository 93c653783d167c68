import { readSync, writeSync } from "node:fs";
import { must } from "@bulrush/base";
import { parseAddress } from "@bulrush/ip";
import { waitFor } from "@bulrush/testkit";
import type { NetNamespace } from "../../harness/lab/namespace.ts";
import {
  accept,
  bindAny,
  closeSocket,
  listen,
  openSocket,
  receiveFrom,
  startConnect,
} from "../../harness/lab/posix.ts";

export interface ConnectionPlan {
  readonly name: string;
  readonly protocol: "tcp" | "udp";
  readonly client: NetNamespace;
  readonly server: NetNamespace;
  /** The address that the client connects to: the server's or a Service's. */
  readonly address: string;
  /** The server's port, which no other connection may use. */
  readonly port: number;
  /** The port that the client connects to. Defaults to `port`. */
  readonly servicePort?: number;
  readonly clientPort: number;
}

export type Side = "client" | "server";

/** Both ends of one TCP connection or UDP flow. Each message is a one-byte round number. */
export class Connection {
  readonly plan: ConnectionPlan;
  readonly #sockets: Readonly<Record<Side, number>>;
  readonly #received: Record<Side, number> = { client: 0, server: 0 };
  readonly #resetSides = new Set<Side>();

  private constructor(plan: ConnectionPlan, sockets: Readonly<Record<Side, number>>) {
    this.plan = plan;
    this.#sockets = sockets;
  }

  /** Connects, and waits until the server has seen the client. */
  static async open(plan: ConnectionPlan): Promise<Connection> {
    const address = must(parseAddress(plan.address), "an address");
    const [client = 0, listener = 0] = (["client", "server"] as const).map((side) =>
      plan[side].run(() => {
        const fd = openSocket(address.family, plan.protocol === "tcp" ? "stream" : "datagram");
        bindAny(fd, address.family, side === "client" ? plan.clientPort : plan.port);
        return fd;
      }),
    );
    if (plan.protocol === "tcp") listen(listener, 1);
    startConnect(client, address, plan.servicePort ?? plan.port);
    let server: number | undefined;
    await waitFor(`${plan.name} is open`, () => {
      if (plan.protocol === "tcp") server = accept(listener);
      else {
        writeSync(client, Buffer.of(0));
        const peer = receiveFrom(listener);
        if (peer !== undefined && startConnect(listener, peer.from, peer.port) === 0) server = listener;
      }
      return server !== undefined;
    });
    if (server !== listener) closeSocket(listener);
    return new Connection(plan, { client, server: must(server, "the server's socket") });
  }

  /** True once either end has seen a TCP reset. */
  get isReset(): boolean {
    return this.#resetSides.size > 0;
  }

  isResetAt(side: Side): boolean {
    return this.#resetSides.has(side);
  }

  /** Sends a round number from 1 to 255. */
  send(from: Side, round: number): void {
    this.#attempt(from, () => writeSync(this.#sockets[from], Buffer.of(round)));
  }

  /** Returns the last round number that has reached `side`, or 0. */
  received(side: Side): number {
    const byte = Buffer.alloc(1);
    while (this.#attempt(side, () => readSync(this.#sockets[side], byte)) > 0) this.#received[side] = byte.readUInt8();
    return this.#received[side];
  }

  close(): void {
    for (const fd of Object.values(this.#sockets)) closeSocket(fd, { reset: this.plan.protocol === "tcp" });
  }

  #attempt(side: Side, transfer: () => number): number {
    try {
      return transfer();
    } catch (error) {
      const { code = "" } = error as NodeJS.ErrnoException;
      if (code === "ECONNRESET" || code === "EPIPE") this.#resetSides.add(side);
      else if (!["EAGAIN", "ECONNREFUSED", "EPERM"].includes(code)) throw error;
      return 0;
    }
  }
}
