import { type CancelTimer, CodedError, messageOf, minOf } from "@bulrush/base";
import type { ExpiringElement } from "@bulrush/nftables";
import type { ReplyResult } from "../../api/resolution.ts";
import { Alarm } from "../../core/alarm.ts";
import type { Host } from "../../core/reconciler.ts";
import { CLOSING_MS, type KernelDomainSet, type Element, OUTAGE_MARGIN_MS, podAddressOf } from "./domain-set.ts";
import type { InspectionReport } from "./inspector.ts";
import { PodResolutions } from "./pod-resolutions.ts";
import { decodeResolutions, encodeResolutions, resolutionsRecord } from "./saved-resolutions.ts";
import type { DomainScope, ScopedPod } from "./scope.ts";

/** The shortest interval between two passes over the due addresses. */
const EXPIRY_INTERVAL_MS = 1000;
/** The shortest time by which an address in use is extended. */
const MIN_EXTENSION_MS = 5000;
/** The pause after listing connections, for each of them. Listing one takes about a twentieth of this. */
const PAUSE_PER_FLOW_MS = 0.1;
/** A change is saved after this delay, or later if saving would take more than 1% of the time. */
const SAVE_DELAY_MS = 1000;
const SAVE_PACING = 100;

/** The resolutions of all local pods. It expires them, and keeps them across a restart. */
export class Resolutions {
  readonly #host: Host;
  readonly #scope: DomainScope;
  readonly #set: Pick<KernelDomainSet, "write">;
  readonly #byKey = new Map<string, PodResolutions>();
  #byAddress = new Map<string, PodResolutions>();
  /** All local pods, also those without resolutions. */
  #pods: readonly ScopedPod[] = [];
  readonly #expiry: Alarm;
  /** True while the expiry alarm does not cover the adopted addresses. */
  #hasUnscheduled = false;
  #expiredAtMs = -Infinity;
  #nextListingMs = -Infinity;
  #cancelSave: CancelTimer | undefined;
  #saveDelayMs = SAVE_DELAY_MS;

  constructor(host: Host, scope: DomainScope, set: Pick<KernelDomainSet, "write">) {
    this.#host = host;
    this.#scope = scope;
    this.#set = set;
    this.#expiry = new Alarm(host.clock, () => this.#expire());
  }

  all(): PodResolutions[] {
    return [...this.#byKey.values()];
  }

  at(podAddress: string): PodResolutions | undefined {
    return this.#byAddress.get(podAddress);
  }

  /** Replaces the local pods. A pod keeps its names while no rule selects it, as when its policy is replaced. */
  setPods(pods: readonly ScopedPod[], nowMs: number): void {
    const byKey = new Map(pods.map((pod) => [pod.key, pod]));
    const size = this.#byKey.size;
    for (const [key, store] of this.#byKey) {
      const pod = byKey.get(key);
      if (pod === undefined) {
        store.forget();
        this.#byKey.delete(key);
      } else if ([...pod.lists].join() !== [...store.pod.lists].join()) {
        store.pod = pod;
        store.rematch(nowMs);
      }
    }
    this.#pods = pods;
    this.#addStores((pod) => pod.lists.size > 0);
    if (size + this.#byKey.size > 0) this.#scheduleSave();
  }

  #addStores(needsStore: (pod: ScopedPod) => boolean): void {
    for (const pod of this.#pods)
      if (needsStore(pod) && !this.#byKey.has(pod.key))
        this.#byKey.set(pod.key, new PodResolutions(pod, this.#scope, this.#set));
    this.#byAddress = new Map(this.all().flatMap((store) => store.pod.addresses.map((address) => [address, store])));
  }

  onReport({ bypassed, dropped, observations, replies }: InspectionReport): void {
    const { clock, counters } = this.#host;
    const nowMs = clock.monotonicMs();
    const totals = { ...counters.dnsReplies };
    for (const [result, count] of Object.entries(replies) as [ReplyResult, number][])
      totals[result] = (totals[result] ?? 0) + count;
    counters.dnsReplies = totals;
    counters.dnsBypassed += bypassed;
    if (dropped > 0) counters.drops["dns-overload"] = (counters.drops["dns-overload"] ?? 0) + dropped;
    for (const observation of observations) {
      this.#byKey.get(observation.pod)?.learn(observation, nowMs);
      // The DNS thread may have acted on a pod or rule that has changed since.
      this.deleteUnneeded(observation.written);
    }
    if (observations.length === 0) return;
    this.#scheduleExpiry(observations.reduce((next, { expiresAtMs }) => Math.min(next, expiresAtMs), Infinity));
    this.#scheduleSave();
  }

  /**
   * Takes over the previous run's addresses. An element that is newer than the saved file is kept without its name, if
   * the file shows that the same pod had its address. Call {@link resumeExpiry} afterward.
   */
  adopt(elements: readonly ExpiringElement[], nowMs: number): void {
    const saved = this.#load();
    this.#addStores((pod) => (saved.get(pod.key)?.length ?? 0) > 0);
    for (const [key, entries] of saved) for (const entry of entries) this.#byKey.get(key)?.learn(entry, nowMs);
    for (const { element, timeoutMs } of elements) {
      const [list = "", podAddress = "", address = ""] = element.split(" ");
      const store = this.at(podAddress);
      if (store !== undefined && saved.has(store.pod.key) && !store.needsElement(element))
        store.learn({ names: [], lists: [list], address, expiresAtMs: nowMs + timeoutMs - OUTAGE_MARGIN_MS }, nowMs);
    }
    this.deleteUnneeded(elements.map(({ element }) => element));
    this.#hasUnscheduled = true;
  }

  /** Deletes those of the elements that no pod's resolutions need. */
  deleteUnneeded(elements: readonly Element[]): void {
    for (const element of elements)
      if (this.at(podAddressOf(element))?.needsElement(element) !== true) this.#set.write(element, 0);
  }

  /**
   * Copies the elements that the DNS thread has not reported yet into a new table. No report arrives while the
   * dataplane's thread replaces a table, which can take seconds.
   *
   * @param elements The elements of all active tables.
   */
  copyUnreported(elements: readonly ExpiringElement[]): void {
    for (const { element, timeoutMs } of elements) {
      const store = this.at(podAddressOf(element));
      const isOpen = timeoutMs > CLOSING_MS;
      if (isOpen && store?.needsElement(element) === false) this.#set.write(element, timeoutMs);
    }
  }

  /** Starts to expire the adopted addresses. Does nothing if that has been done. */
  resumeExpiry(): void {
    if (this.#hasUnscheduled) this.#scheduleExpiry(this.#host.clock.monotonicMs());
    this.#hasUnscheduled = false;
  }

  /** Cancels the timers and saves any change. */
  stop(): void {
    this.#expiry.cancel();
    if (this.#cancelSave !== undefined) this.#save();
  }

  #scheduleExpiry(dueAtMs: number): void {
    this.#expiry.setFor(Math.max(dueAtMs, this.#expiredAtMs + EXPIRY_INTERVAL_MS));
  }

  #expire(): void {
    const { clock, config } = this.#host;
    const nowMs = (this.#expiredAtMs = clock.monotonicMs());
    let used: ReadonlySet<string> | undefined;
    // During the pause, a due address may be in use, so it stays open until the next listing.
    const pauseMs = this.#nextListingMs - nowMs;
    const isInUse = (source: string, address: string): boolean =>
      pauseMs > 0 || (used ??= this.#readUsed(nowMs)).has(`${source} ${address}`);
    const extensionMs = pauseMs > 0 ? pauseMs : Math.max(1000 * config.DNSMinimumTTL, MIN_EXTENSION_MS);
    for (const store of this.all()) {
      const hasChanged = store.expire(nowMs, extensionMs, isInUse);
      if (hasChanged) this.#scheduleSave();
    }
    this.#scheduleExpiry(minOf(this.all().map(({ nextExpiryMs }) => nextExpiryMs)));
  }

  /** Returns `POD ADDRESS` for each live connection that a domain name rule admitted. */
  #readUsed(nowMs: number): Set<string> {
    const { config, kernel, log } = this.#host;
    const used = new Set<string>();
    this.#nextListingMs = nowMs;
    try {
      kernel.conntrack.forEachFlow(({ original, tcp }) => {
        this.#nextListingMs += PAUSE_PER_FLOW_MS;
        if (!tcp?.isClosed) used.add(`${original.source} ${original.destination}`);
      }, config.marks.resolved);
    } catch (error) {
      if (!(error instanceof CodedError)) throw error;
      log("warn", "Failed to list the connections that keep resolved addresses open", { error: error.message });
    }
    return used;
  }

  #scheduleSave(): void {
    if (this.#host.config.StateDir !== "")
      this.#cancelSave ??= this.#host.clock.after(this.#saveDelayMs, () => this.#save());
  }

  #save(): void {
    const { clock, config, kernel, log } = this.#host;
    this.#cancelSave?.();
    this.#cancelSave = undefined;
    const startMs = clock.monotonicMs();
    const path = resolutionsRecord(config.StateDir);
    try {
      const pods = this.all().map(({ live, pod }) => [pod.key, live] as const);
      if (pods.length === 0) kernel.files.remove(path);
      else kernel.files.write(path, encodeResolutions(pods, clock.nowMs() - startMs));
      this.#saveDelayMs = Math.max(SAVE_DELAY_MS, SAVE_PACING * (clock.monotonicMs() - startMs));
    } catch (error) {
      this.#saveDelayMs = 60 * SAVE_DELAY_MS;
      log("warn", "Failed to save the resolved names; a restart would close their addresses", {
        path,
        error: messageOf(error),
      });
    }
  }

  #load(): ReturnType<typeof decodeResolutions> {
    const { clock, config, kernel, log } = this.#host;
    const path = resolutionsRecord(config.StateDir);
    try {
      const text = config.StateDir === "" ? undefined : kernel.files.read(path);
      return decodeResolutions(text ?? "[]", clock.nowMs() - clock.monotonicMs());
    } catch (error) {
      log("warn", "Failed to read the saved names; pods must resolve them again", { path, error: messageOf(error) });
      return new Map();
    }
  }
}
