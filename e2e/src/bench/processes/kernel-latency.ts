import { addressFromBytes, formatAddress } from "@bulrush/ip";
import {
  type AttributeReader,
  type MessageReader,
  NETLINK_NETFILTER,
  NFGEN_BYTES,
  openMonitor,
} from "@bulrush/netlink";
import type { NetNamespace } from "../../harness/lab/namespace.ts";

/** From linux/netfilter/nfnetlink.h and nf_tables.h. */
const NFNLGRP_NFTABLES = 7;
const NFT_MSG_NEWSETELEM = 0xa0c;
const NFT_MSG_DELSETELEM = 0xa0e;
/** The nesting of a key: NFTA_SET_ELEM_LIST_ELEMENTS, NFTA_LIST_ELEM, NFTA_SET_ELEM_KEY, NFTA_DATA_VALUE. */
const KEY_PATH = [3, 1, 1, 1];

function* payloadsAt(attributes: AttributeReader, [type, ...rest]: readonly number[]): Iterable<Uint8Array> {
  while (attributes.next()) {
    if (attributes.type !== type) continue;
    if (rest.length === 0) yield attributes.bytes();
    else yield* payloadsAt(attributes.nested(), rest);
  }
}

/**
 * Measures the time until an IPv4 address enters or leaves an nftables set. It listens to the notifications that the
 * kernel sends when it commits a transaction, which costs nothing in between.
 */
export class KernelLatency {
  /** The latencies so far, in milliseconds. */
  readonly samples: number[] = [];
  readonly #pending = new Map<string, { readonly type: number; readonly startMs: number }>();
  readonly #seen = new Set<string>();
  readonly #monitor: { close(): Promise<void> };
  #error: unknown;

  constructor(host: NetNamespace) {
    this.#monitor = host.run(() =>
      openMonitor({
        protocol: NETLINK_NETFILTER,
        groups: 1 << (NFNLGRP_NFTABLES - 1),
        onDatagram: (messages) => this.#read(messages),
        onBurst: (lost) => {
          if (lost) this.#error = new Error("Lost nftables notifications, so the latencies would be incomplete");
        },
        onError: (error) => {
          this.#error = error;
        },
      }),
    );
  }

  /** The addresses whose change the kernel has not committed yet. */
  get pending(): readonly string[] {
    return [...this.#pending.keys()];
  }

  /** Starts the clock for an address that is not pending. */
  expect(address: string, isPresent: boolean): void {
    this.#pending.set(address, {
      type: isPresent ? NFT_MSG_NEWSETELEM : NFT_MSG_DELSETELEM,
      startMs: performance.now(),
    });
  }

  /** Returns the percentage of the pods whose address has entered or left a set. */
  percentSeen(pods: readonly { readonly address: string }[]): number {
    return (100 * pods.filter(({ address }) => this.#seen.has(address)).length) / pods.length;
  }

  /** Rejects if notifications were lost. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.#monitor.close();
    if (this.#error !== undefined) throw this.#error;
  }

  #read(messages: MessageReader): void {
    while (messages.next()) {
      if (messages.type !== NFT_MSG_NEWSETELEM && messages.type !== NFT_MSG_DELSETELEM) continue;
      for (const key of payloadsAt(messages.attributes(NFGEN_BYTES), KEY_PATH)) {
        if (key.length !== 4) continue;
        const address = formatAddress(addressFromBytes(key));
        this.#seen.add(address);
        const expected = this.#pending.get(address);
        if (expected?.type !== messages.type) continue;
        this.#pending.delete(address);
        this.samples.push(performance.now() - expected.startMs);
      }
    }
  }
}
