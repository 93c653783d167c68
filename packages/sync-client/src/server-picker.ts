import { getOrInsert, minOf } from "@bulrush/base";
import { formatServerAddress, type ServerAddress } from "./server-address.ts";

/** The maximum number of alternative servers to remember from a server's goodbye or reject message. */
const MAX_HINTS = 64;
/** How long to keep the dial history of a server that discovery no longer lists, counted from the server's last use. */
const FORGET_AFTER_MS = 5 * 60_000;

export type PickResult =
  | { readonly type: "server"; readonly address: ServerAddress }
  /** Every known server has requested a retry delay. The earliest delay expires in `waitMs`. */
  | { readonly type: "wait"; readonly waitMs: number }
  | { readonly type: "none" };

interface DialHistory {
  /** True if the server has been dialed since the client last had a stable connection. */
  isTried: boolean;
  notBeforeMs: number;
  usedAtMs: number;
}

/**
 * Selects the next server to dial from the servers not tried since the last success. It prefers peers suggested by a
 * goodbye or reject, then servers on the client's node, and breaks ties randomly to spread load. After all servers have
 * been tried, a new round starts with a different server than the last. Servers are skipped during their retry delay.
 * Time and randomness are injected.
 */
export class ServerPicker {
  readonly #random: () => number;
  readonly #nodeName: string | undefined;
  readonly #history = new Map<string, DialHistory>();
  #hints: ServerAddress[] = [];
  #last: string | undefined;

  constructor(options: { readonly random: () => number; readonly nodeName?: string | undefined }) {
    this.#random = options.random;
    this.#nodeName = options.nodeName;
  }

  /** Selects a server that is not in `except` and marks it as tried. */
  next(listed: readonly ServerAddress[], nowMs: number, except: readonly ServerAddress[] = []): PickResult {
    this.#pruneHistory(listed, nowMs);
    const excluded = new Set(except.map(formatServerAddress));
    const isFree = (address: ServerAddress): boolean => !excluded.has(formatServerAddress(address));
    const ready = (address: ServerAddress): boolean =>
      isFree(address) && this.#historyOf(address, nowMs).notBeforeMs <= nowMs;
    const isUntried = (address: ServerAddress): boolean => !this.#historyOf(address, nowMs).isTried;
    const hint = this.#hints.find((address) => ready(address) && isUntried(address));
    if (hint !== undefined) return this.#use(hint, nowMs);
    const free = listed.filter(isFree);
    if (free.length === 0) return { type: "none" };
    const candidates = free.filter(ready);
    if (candidates.length === 0) {
      const soonest = minOf(free.map((address) => this.#historyOf(address, nowMs).notBeforeMs));
      return { type: "wait", waitMs: soonest - nowMs };
    }
    let untried = candidates.filter(isUntried);
    if (untried.length === 0) {
      for (const history of this.#history.values()) history.isTried = false;
      untried = candidates.length > 1 ? candidates.filter((c) => formatServerAddress(c) !== this.#last) : candidates;
    }
    const local = untried.filter(({ nodeName }) => nodeName !== undefined && nodeName === this.#nodeName);
    const address = this.#choose(local) ?? this.#choose(untried);
    return address === undefined ? { type: "none" } : this.#use(address, nowMs);
  }

  /** Returns whether any listed or suggested server has not been tried since the last success. */
  hasUntried(listed: readonly ServerAddress[], nowMs: number): boolean {
    return [...this.#hints, ...listed].some((address) => !this.#historyOf(address, nowMs).isTried);
  }

  /** Excludes a server from selection until `untilMs`. */
  pause(address: ServerAddress, untilMs: number, nowMs: number): void {
    this.#historyOf(address, nowMs).notBeforeMs = untilMs;
  }

  /** Records the alternative servers suggested in a goodbye or reject message. They are dialed next, in order. */
  hint(addresses: readonly ServerAddress[]): void {
    this.#hints = addresses.slice(0, MAX_HINTS);
  }

  /** Records that the connection to a server was stable. The next reconnect tries all other servers first. */
  recordSuccess(address: ServerAddress, nowMs: number): void {
    this.#hints = [];
    for (const history of this.#history.values()) history.isTried = false;
    this.#historyOf(address, nowMs).isTried = true;
  }

  #use(address: ServerAddress, nowMs: number): PickResult {
    const name = formatServerAddress(address);
    const history = this.#historyOf(address, nowMs);
    history.isTried = true;
    history.usedAtMs = nowMs;
    this.#last = name;
    this.#hints = this.#hints.filter((hint) => formatServerAddress(hint) !== name);
    return { type: "server", address };
  }

  #choose(addresses: readonly ServerAddress[]): ServerAddress | undefined {
    return addresses[Math.floor(this.#random() * addresses.length)];
  }

  #historyOf(address: ServerAddress, nowMs: number): DialHistory {
    const name = formatServerAddress(address);
    return getOrInsert(this.#history, name, () => ({ isTried: false, notBeforeMs: 0, usedAtMs: nowMs }));
  }

  #pruneHistory(listed: readonly ServerAddress[], nowMs: number): void {
    const names = new Set(listed.map(formatServerAddress));
    for (const [name, history] of this.#history)
      if (!names.has(name) && nowMs - history.usedAtMs > FORGET_AFTER_MS && history.notBeforeMs <= nowMs)
        this.#history.delete(name);
  }
}
