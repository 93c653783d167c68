import type { Address } from "@bulrush/ip";
import type { NetNamespace } from "../lab/namespace.ts";
import { bindAny, closeSocket, openSocket, receiveFrom, sendTo } from "../lab/posix.ts";

const PAYLOAD = Buffer.from("first");
const TIMEOUT_MS = 300_000;

/**
 * Detects when a path opens by sending a UDP datagram about every millisecond. Denied flows have no conntrack entry, so
 * the kernel evaluates policy for every datagram.
 */
export class FirstArrival {
  readonly #sender: number;
  readonly #listener: number;
  readonly #to: Address;
  readonly #port: number;

  constructor(from: NetNamespace, to: NetNamespace, address: Address, port: number) {
    this.#to = address;
    this.#port = port;
    const open = (localPort: number) => (): number => {
      const fd = openSocket(4, "datagram");
      bindAny(fd, 4, localPort);
      return fd;
    };
    this.#sender = from.run(open(0));
    this.#listener = to.run(open(port));
  }

  /** Sends up to `attempts` datagrams and returns whether any arrived. */
  async isOpen(attempts: number): Promise<boolean> {
    for (let i = 0; i < attempts; i++) if (await this.#tryOnce()) return true;
    return false;
  }

  /** Resolves with `performance.now()` when the first datagram arrives. Rejects after 5 minutes. */
  async waitForDatagram(): Promise<number> {
    for (const endMs = performance.now() + TIMEOUT_MS; performance.now() < endMs; )
      if (await this.#tryOnce()) return performance.now();
    throw new Error(`No datagram arrived in ${TIMEOUT_MS / 1000} s`);
  }

  close(): void {
    closeSocket(this.#sender);
    closeSocket(this.#listener);
  }

  async #tryOnce(): Promise<boolean> {
    sendTo(this.#sender, PAYLOAD, this.#to, this.#port);
    await new Promise((resolve) => setTimeout(resolve, 1));
    return receiveFrom(this.#listener) !== undefined;
  }
}
