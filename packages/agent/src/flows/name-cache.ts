import { type Clock, putRecent } from "@bulrush/base";
import { ANY_ADDRESS } from "@bulrush/proto";
import type { FlowName, NameLookup } from "@bulrush/proto/flows";

/** The longest time from a pod's first packet until Typha reports that it has its address. */
const REPORT_DELAY_MS = 20_000;
/** Typha does not report changes of labels or Services, so names expire. */
const MAX_AGE_MS = 300_000;
const MAX_ENTRIES = 4096;
/** The burst of lookups that go to Typha although the cache has the name. One more is allowed each second. */
const BURST = 200;

/** Returns a name for each lookup, or undefined where the caller should ask again later. */
type LookUpNames = (lookups: readonly NameLookup[]) => Promise<(FlowName | undefined)[]>;

interface Entry {
  /** No change of the address's owner has been reported since this time. */
  readonly sinceMs: number;
  answer?: { readonly name: FlowName; readonly atMs: number };
}

/**
 * Limits the lookups that reach Typha. A quiet node asks every time, which is the fastest way to a name. A busy node
 * uses a cached name, but only once Typha has been heard from so long after the flow that it would have reported a new
 * owner of the address.
 */
export class NameCache {
  readonly #clock: Clock;
  readonly #ask: LookUpNames;
  readonly #entries = new Map<string, Entry>();
  #heardAtMs = -Infinity;
  #credit = BURST;
  #creditAtMs: number;

  constructor(clock: Clock, ask: LookUpNames) {
    this.#clock = clock;
    this.#ask = ask;
    this.#creditAtMs = clock.monotonicMs();
  }

  has(address: string): boolean {
    return this.#entries.get(address)?.answer !== undefined;
  }

  /** Forgets the owner of an address, or with `ANY_ADDRESS`, every name. */
  invalidate(address: string): void {
    this.#entries.delete(address);
    if (address !== ANY_ADDRESS) return;
    this.#entries.clear();
    this.#heardAtMs = -Infinity;
  }

  /** See {@link LookUpNames}. Earlier lookups take precedence, and those of local pods are never cached. */
  async lookUp(lookups: readonly NameLookup[]): Promise<(FlowName | undefined)[]> {
    const [nowMs, monotonicMs] = [this.#clock.nowMs(), this.#clock.monotonicMs()];
    this.#credit = Math.min(BURST, this.#credit + (monotonicMs - this.#creditAtMs) / 1000);
    this.#creditAtMs = monotonicMs;
    const names = new Map<NameLookup, FlowName | undefined>();
    const asked: NameLookup[] = [];
    for (const lookup of lookups) {
      const { sinceMs = Infinity, answer } = this.#entries.get(keyOf(lookup)) ?? {};
      if (answer === undefined || lookup.fromMs < sinceMs || nowMs - answer.atMs > MAX_AGE_MS) asked.push(lookup);
      else if (lookup.toMs + REPORT_DELAY_MS <= this.#heardAtMs) names.set(lookup, answer.name);
      else if (this.#credit >= 1) {
        this.#credit--;
        asked.push(lookup);
      }
    }
    const answers = asked.length === 0 ? [] : await this.#ask(asked);
    for (const [i, lookup] of asked.entries()) {
      const name = answers[i];
      names.set(lookup, name);
      // Typha names local pods even while it is out of sync, so those answers prove nothing about other addresses.
      if (name === undefined || lookup.pod !== undefined) continue;
      this.#heardAtMs = nowMs;
      this.#remember(lookup, name);
    }
    return lookups.map((lookup) => names.get(lookup));
  }

  #remember(lookup: NameLookup, name: FlowName): void {
    const key = keyOf(lookup);
    const atMs = this.#clock.nowMs();
    const entry = this.#entries.get(key) ?? { sinceMs: atMs };
    // An answer about an earlier time may name an owner whose release has already been reported.
    if (lookup.fromMs > entry.sinceMs) entry.answer = { name, atMs };
    if (name.peer?.kind === "unknown") this.#entries.delete(key);
    else putRecent(this.#entries, key, entry, MAX_ENTRIES);
  }
}

/** Identifies what a lookup asks for, apart from its period. */
export function keyOf({ address, pod, service }: NameLookup): string {
  if (service !== undefined) return `${address} ${service.protocol} ${service.port}`;
  return pod === undefined ? address : `${address} ${pod}`;
}
