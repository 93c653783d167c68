import type { Update } from "@bulrush/model";
import { FaultProxy } from "@bulrush/testkit";
import { ADMIN_PORT, SYNC_PORT } from "../lab/cluster.ts";
import { Follower } from "../lab/follower.ts";
import type { TlsFiles } from "../tls.ts";
import type { NodeProcess } from "./node-process.ts";
import { connectInside, getInside } from "./namespace-http.ts";

interface ClientsAnswer {
  readonly clients: readonly { readonly hostname: string; readonly appliedSequence: number | null }[];
}

/** What the lab knows of a Typha: its stream, as one more agent, and its admin API, as through a port forward. */
export class TyphaView {
  readonly #typha: NodeProcess;
  #follower: Follower;
  readonly #tls: TlsFiles;

  /** `tls`: an agent's certificate files. */
  constructor(typha: NodeProcess, tls: TlsFiles) {
    this.#typha = typha;
    this.#tls = tls;
    this.#follower = this.#follow();
  }

  #follow(): Follower {
    const { address: host } = this.#typha.node;
    return new Follower({ host, port: SYNC_PORT, tls: this.#tls });
  }

  /**
   * Resolves once this Typha holds exactly these KVs, with its sequence. Rejects also when the follower was handed over to
   * another Typha, as any client may be: the next call has a new one.
   */
  async reaches(updates: readonly Update[], timeoutMs: number): Promise<number> {
    const sequence = await this.#follower.reaches(updates, timeoutMs).catch((error: unknown) => error as Error);
    const { host } = this.#follower;
    if (host !== undefined && host !== this.#typha.node.address) {
      await this.#follower.stop();
      this.#follower = this.#follow();
      throw new Error(`${this.#typha.name} handed the follower over to ${host}`);
    }
    if (typeof sequence === "number") return sequence;
    throw sequence;
  }

  /** Hosts whose agents told this Typha that they have this sequence in their kernels. */
  async hostsThatApplied(sequence: number): Promise<readonly string[]> {
    const { clients } = (await this.ask("/api/v1/clients")) as ClientsAnswer;
    return clients.flatMap(({ hostname, appliedSequence }) =>
      appliedSequence !== null && appliedSequence >= sequence ? [hostname] : [],
    );
  }

  /** What the admin API answers. */
  async ask(path: string): Promise<unknown> {
    const { status, text } = await getInside(this.#typha.node.network, ADMIN_PORT, path);
    if (status !== 200) throw new Error(`${this.#typha.name}: ${path}: ${status} ${text}`);
    return JSON.parse(text) as unknown;
  }

  /** What `kubectl port-forward` gives for its admin API. */
  forward(): Promise<FaultProxy> {
    return FaultProxy.start(ADMIN_PORT, { dial: (port) => connectInside(this.#typha.node.network, port) });
  }

  close(): Promise<void> {
    return this.#follower.stop();
  }
}
