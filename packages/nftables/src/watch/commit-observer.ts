/**
 * The ruleset generation and NLM_F_DUMP_INTR cover a whole network namespace, in which kube-proxy may commit every
 * second. Only notifications say which tables a commit changed. This module collects them for a piece of synchronous work.
 */
import { pushAll } from "@bulrush/base";
import { MessageReader, NETLINK_NETFILTER, openEventReader } from "@bulrush/netlink";
import { NFT_GROUP } from "../wire/message-type.ts";
import { ChangeReader, type Commit } from "./change-reader.ts";

/** The response to a GETGEN request. */
export interface Generation {
  readonly id: number;
  /** The netlink port of the socket that asked. */
  readonly port: number;
}

/** Implements `NftConnection.changesDuring`. It is subscribed only during a call, so it costs nothing in between. */
export class CommitObserver {
  readonly #getGeneration: () => Generation;
  readonly #reader = new ChangeReader();
  #commits: Commit[] = [];
  #hasLost = false;
  #isClosed = false;
  readonly #events = openEventReader({
    protocol: NETLINK_NETFILTER,
    groups: 0,
    onDatagram: (buffer, length) => pushAll(this.#commits, this.#reader.read(new MessageReader(buffer, length))),
    onLost: () => {
      this.#hasLost = true;
    },
  });

  /** `getGeneration` must use the socket whose own commits are to be ignored. */
  constructor(getGeneration: () => Generation) {
    this.#getGeneration = getGeneration;
  }

  changesDuring(work: () => void): ReadonlySet<string> | undefined {
    this.#reader.reset();
    this.#commits = [];
    this.#hasLost = false;
    const isSubscribed = !this.#isClosed && this.#events.setMember(NFT_GROUP, true);
    let before: Generation;
    let after: Generation;
    try {
      before = this.#getGeneration();
      work();
      after = this.#getGeneration();
    } finally {
      if (isSubscribed) {
        this.#events.setMember(NFT_GROUP, false);
        this.#events.read(Infinity);
      }
    }
    // A commit advances the generation before it sends its notifications.
    const hasSeenAll = !this.#hasLost && this.#commits.some(({ generation }) => generation === after.id);
    if (after.id !== before.id && !hasSeenAll) return undefined;
    const others = this.#commits.filter(({ port }) => port !== before.port);
    return new Set(others.flatMap(({ tables }) => [...tables]));
  }

  close(): void {
    if (!this.#isClosed) this.#events.close();
    this.#isClosed = true;
  }
}
