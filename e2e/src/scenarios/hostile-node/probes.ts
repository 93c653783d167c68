import assert from "node:assert/strict";
import { waitFor } from "@bulrush/testkit";
import type { Host } from "./host.ts";

/** A packet that is not dropped arrives at once, or after neighbor discovery. */
const ARRIVAL = { timeoutMs: 30_000 };

/** One packet with a unique payload, and where it has been seen. */
export interface Probe {
  readonly description: string;
  /** The hosts whose listening sockets have received the payload. */
  readonly receivers: Set<Host>;
  /** Whether the hostile node has seen the payload, with or without encapsulation. */
  isCaptured: boolean;
}

/** Sends probes and records their arrival. A probe's record stays up to date, so a late arrival is not missed. */
export class Probes {
  readonly #sent: Probe[] = [];
  readonly #readers: readonly (readonly [receiver: Host | undefined, read: () => Buffer[]])[];

  constructor(listeners: readonly (readonly [host: Host, port: number])[], hostileNode: Host) {
    this.#readers = [
      ...listeners.map(([host, port]) => [host, host.listen(port)] as const),
      [undefined, hostileNode.capture()],
    ];
  }

  /** Calls `send` with a new payload. */
  send(description: string, send: (payload: Buffer) => void): Probe {
    const probe = { description, receivers: new Set<Host>(), isCaptured: false };
    // Make room in the receive buffers, which the kernel would otherwise overrun.
    if (this.#sent.length % 16 === 0) this.collect();
    send(Buffer.from(`<probe ${this.#sent.push(probe) - 1}>`));
    return probe;
  }

  /** Records the packets that have arrived since the last call. */
  collect(): void {
    for (const [receiver, read] of this.#readers)
      for (const bytes of read()) {
        const probe = this.#sent[Number(/<probe (\d+)>/.exec(bytes.toString("latin1"))?.[1])];
        if (probe === undefined) continue;
        if (receiver === undefined) probe.isCaptured = true;
        else probe.receivers.add(receiver);
      }
  }

  /** Waits until each probe has reached its host. Does not send it again. */
  async expectArrival(expected: readonly (readonly [Probe, Host])[]): Promise<void> {
    const check = (): void => {
      this.collect();
      assertNone(
        expected.flatMap(([probe, host]) => (probe.receivers.has(host) ? [] : probe.description)),
        "did not arrive",
      );
    };
    await waitFor("packets that must be delivered", check, ARRIVAL);
  }
}

/** Throws an error that lists some of the packets, unless there are none. */
export function assertNone(descriptions: readonly string[], problem: string): void {
  assert(
    descriptions.length === 0,
    `${descriptions.length} packets ${problem}:\n  ${descriptions.slice(0, 40).join("\n  ")}`,
  );
}
