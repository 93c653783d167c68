import { setOrDelete } from "@bulrush/base";
import { isPodOf } from "@bulrush/calc";
import type { Update, WorkloadEndpoint } from "@bulrush/model";
import type { PodIdentity } from "./gate-server.ts";

/** The pods that the datastore assigns to this node, including those without an address. */
export class KnownPods {
  readonly #hostname: string;
  readonly #endpoints = new Map<string, WorkloadEndpoint>();

  constructor(hostname: string) {
    this.#hostname = hostname;
  }

  onUpdates(updates: readonly Update[]): void {
    for (const { key, value } of updates)
      if (key.type === "WorkloadEndpoint" && key.hostname === this.#hostname && key.orchestrator === "k8s")
        setOrDelete(this.#endpoints, key.workload, value as WorkloadEndpoint | undefined);
  }

  clear(): void {
    this.#endpoints.clear();
  }

  has(pod: PodIdentity): boolean {
    const endpoint = this.#endpoints.get(pod.workload);
    return endpoint !== undefined && isPodOf(pod, endpoint);
  }
}
