import type { Update } from "@bulrush/model";
import { FaultProxy } from "@bulrush/testkit";
import { ADMIN_PORT, SYNC_PORT } from "../lab/layout.ts";
import { SyncObserver } from "../lab/sync-observer.ts";
import type { TlsFiles } from "../tls.ts";
import type { NodeProcess } from "./node-process.ts";
import { connectInside, getInside } from "./namespace-http.ts";

interface ClientsResponse {
  readonly clients: readonly { readonly hostname: string; readonly appliedSequence: number | null }[];
}

/** Observes one Typha through an additional sync client and through its admin API. */
export class TyphaView {
  readonly #typha: NodeProcess;
  #observer: SyncObserver;
  readonly #tls: TlsFiles;

  /** @param tls The agents' client certificate files. */
  constructor(typha: NodeProcess, tls: TlsFiles) {
    this.#typha = typha;
    this.#tls = tls;
    this.#observer = this.#startObserver();
  }

  #startObserver(): SyncObserver {
    const { address: host } = this.#typha.node;
    return new SyncObserver({ host, port: SYNC_PORT, tls: this.#tls });
  }

  /**
   * Waits until this Typha serves exactly `updates`, and returns its sequence number. Rejects on timeout, or if Typha
   * redirected the observing client to another replica; the next call then uses a new client.
   */
  async waitForState(updates: readonly Update[], timeoutMs: number): Promise<number> {
    const sequence = await this.#observer.waitForState(updates, timeoutMs).catch((error: unknown) => error as Error);
    const { host } = this.#observer;
    if (host !== undefined && host !== this.#typha.node.address) {
      await this.#observer.stop();
      this.#observer = this.#startObserver();
      throw new Error(`${this.#typha.name} redirected the observing client to ${host}`);
    }
    if (typeof sequence === "number") return sequence;
    throw sequence;
  }

  /** Returns the hosts whose agents have reported to this Typha that they applied `sequence` or later. */
  async hostsThatApplied(sequence: number): Promise<readonly string[]> {
    const { clients } = (await this.query("/api/v1/clients")) as ClientsResponse;
    return clients.flatMap(({ hostname, appliedSequence }) =>
      appliedSequence !== null && appliedSequence >= sequence ? [hostname] : [],
    );
  }

  /** Sends a GET request to the admin API and returns the parsed JSON. Throws unless the status is 200. */
  async query(path: string): Promise<unknown> {
    const { status, text } = await getInside(this.#typha.node.network, ADMIN_PORT, path);
    if (status !== 200) throw new Error(`${this.#typha.name}: ${path}: ${status} ${text}`);
    return JSON.parse(text) as unknown;
  }

  /** Forwards a local port to the admin API, like `kubectl port-forward`. */
  forward(): Promise<FaultProxy> {
    return FaultProxy.start(ADMIN_PORT, { dial: (port) => connectInside(this.#typha.node.network, port) });
  }

  close(): Promise<void> {
    return this.#observer.stop();
  }
}
