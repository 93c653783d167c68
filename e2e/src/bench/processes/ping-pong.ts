import { readSync, writeSync } from "node:fs";
import { must } from "@bulrush/base";
import type { Address } from "@bulrush/ip";
import type { NetNamespace } from "../../harness/lab/namespace.ts";
import { accept, closeSocket, openSocket, POLLIN, pollSockets, startConnect } from "../../harness/lab/posix.ts";

const TIMEOUT_MS = 1000;

/** An open TCP connection whose ends take turns to send one byte. Each packet also acknowledges the previous one. */
export class PingPong {
  readonly #client: number;
  readonly #server: number;
  readonly #byte = Buffer.alloc(1);

  /** Connects to the address and port of `listener`. Throws if the connection is denied. */
  constructor(from: NetNamespace, listener: number, address: Address, port: number) {
    this.#client = from.run(() => openSocket(4, "stream"));
    startConnect(this.#client, address, port);
    pollSockets([{ fd: listener, events: POLLIN }], TIMEOUT_MS);
    this.#server = must(accept(listener), "an accepted connection");
  }

  /** Sends an even number of packets. Throws if one is lost. */
  exchange(packets: number): void {
    for (let sent = 0; sent < packets; sent += 2) {
      this.#transfer(this.#client, this.#server);
      this.#transfer(this.#server, this.#client);
    }
  }

  [Symbol.dispose](): void {
    for (const fd of [this.#client, this.#server]) closeSocket(fd, { reset: true });
  }

  #transfer(from: number, to: number): void {
    writeSync(from, this.#byte);
    try {
      // The byte has normally arrived within the write, and a poll would dilute the measured cost of the rules.
      readSync(to, this.#byte);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "EAGAIN") throw error;
      pollSockets([{ fd: to, events: POLLIN }], TIMEOUT_MS);
      readSync(to, this.#byte);
    }
  }
}
