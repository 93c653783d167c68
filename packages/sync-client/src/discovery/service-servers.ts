import { Backoff, messageOf, sleep, withTimeout } from "@bulrush/base";
import { hasReachedServer } from "@bulrush/kube";
import type { EndpointSliceResource } from "@bulrush/model";
import type { SyncClientOptions } from "../options.ts";
import { formatServerAddress, type ServerAddress } from "../server-address.ts";
import type { ServerSource } from "../server-source.ts";
import { sliceServers } from "./slice-servers.ts";

/** A change to an EndpointSlice. "set" covers both creation and modification. */
export type SliceEvent =
  | { readonly type: "set"; readonly slice: EndpointSliceResource }
  | { readonly type: "deleted"; readonly name: string };

/** Lists and watches EndpointSlices in one namespace. After any failure, the caller starts again with a list. */
export interface SliceFeed {
  list(signal: AbortSignal): Promise<{ readonly slices: readonly EndpointSliceResource[]; readonly revision: string }>;
  /** Yields the changes after `revision` until a new list is needed. A closed connection needs none. */
  watch(revision: string, signal: AbortSignal): AsyncIterable<readonly SliceEvent[]>;
}

export interface ServiceServersOptions extends Pick<SyncClientOptions, "clock" | "random" | "logger"> {
  readonly feed: SliceFeed;
  readonly serviceName: string;
  readonly portName: string;
}

/** The timeout for listing EndpointSlices, which also bounds the wait for the first server list. */
const LIST_TIMEOUT_MS = 10_000;

/**
 * Discovers servers by watching a Service's EndpointSlices. The first `list` call starts the watch, waits up to 10 s,
 * and rejects with the API error on failure. During a later API outage, `list` returns the last known servers.
 *
 * ```
 *  list --slices--> watch --expired or failed--> list ...      backoff: 1 s doubling to 30 s, with 50% jitter
 * ```
 *
 * Until the first list, the backoff does not grow while the API server is unreachable. On a node that starts, the cause
 * is usually kube-proxy, and pods are waiting for the agent.
 */
export class ServiceServers implements ServerSource {
  readonly #options: ServiceServersOptions;
  readonly #backoff: Backoff;
  readonly #abort = new AbortController();
  readonly #listeners = new Set<() => void>();
  #slices = new Map<string, EndpointSliceResource>();
  #servers: readonly ServerAddress[] | undefined;
  /** Changes with the servers and with their readiness. */
  #summary: string | undefined;
  #lastError = "not listed yet";
  /** Resolves when the first list request succeeds or fails. */
  readonly #firstList = Promise.withResolvers<void>();
  #isRunning = false;

  constructor(options: ServiceServersOptions) {
    this.#options = options;
    this.#backoff = new Backoff({ initialMs: 1000, maxMs: 30_000 }, options.random);
  }

  async list(): Promise<readonly ServerAddress[]> {
    if (!this.#isRunning) {
      this.#isRunning = true;
      void this.#run();
    }
    await this.#firstList.promise;
    const { serviceName } = this.#options;
    if (this.#servers === undefined)
      throw new Error(`Cannot list the EndpointSlices of ${serviceName}: ${this.#lastError}`);
    return this.#servers;
  }

  subscribe(onChange: () => void): () => void {
    this.#listeners.add(onChange);
    return () => void this.#listeners.delete(onChange);
  }

  /** Stops listing and watching. The last server list remains available. */
  close(): void {
    this.#abort.abort(new Error("Service discovery was stopped"));
    this.#firstList.resolve();
  }

  async #run(): Promise<void> {
    const { feed, clock, logger, serviceName } = this.#options;
    const { signal } = this.#abort;
    while (!signal.aborted) {
      try {
        const revision = await this.#list();
        for await (const events of feed.watch(revision, signal)) {
          this.#backoff.reset();
          this.#apply(events);
        }
      } catch (error) {
        if (signal.aborted) return;
        const message = messageOf(error);
        // Log a repeated error only once.
        if (message !== this.#lastError)
          logger?.warn("Failed to watch the Service's EndpointSlices", { serviceName, error });
        this.#lastError = message;
        if (this.#servers === undefined && !hasReachedServer(error)) this.#backoff.reset();
      }
      this.#firstList.resolve();
      await sleep(clock, this.#backoff.nextMs(), signal).catch(() => undefined);
    }
  }

  async #list(): Promise<string> {
    const { feed, clock } = this.#options;
    const list = (signal: AbortSignal) => feed.list(signal);
    const { slices, revision } = await withTimeout(clock, LIST_TIMEOUT_MS, list, this.#abort.signal);
    this.#slices = new Map(slices.map((slice) => [slice.metadata.name, slice]));
    this.#lastError = "";
    this.#update();
    return revision;
  }

  #apply(events: readonly SliceEvent[]): void {
    for (const event of events) {
      if (event.type === "set") this.#slices.set(event.slice.metadata.name, event.slice);
      else this.#slices.delete(event.name);
    }
    this.#update();
  }

  #update(): void {
    const before = this.#summary;
    const ready = sliceServers(this.#slices.values(), this.#options);
    // Replicas share their permissions, so one unreadable kind makes all of them unready. They still serve the others.
    this.#servers = ready.length > 0 ? ready : sliceServers(this.#slices.values(), this.#options, false);
    const names = this.#servers.map((server) => `${formatServerAddress(server)} ${server.nodeName ?? ""}`);
    this.#summary = `${ready.length} ${names.sort().join()}`;
    this.#firstList.resolve();
    if (before === this.#summary) return;
    for (const onChange of this.#listeners) onChange();
  }
}
