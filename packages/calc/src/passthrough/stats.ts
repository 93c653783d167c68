import type { ClusterCounts } from "@bulrush/model";

export type GraphStats = ClusterCounts;

/**
 * Counts cluster objects by key presence, so that an incorrect update type cannot skew the counts.
 *
 * Invariant: `#hosts` counts one reference per endpoint on a host, one for its Node and one if it has any settings.
 */
export class StatsCollector {
  #workloads = 0;
  #hostEndpoints = 0;
  readonly #nodes = new Set<string>();
  /** Names of per-host settings, keyed by hostname. */
  readonly #settings = new Map<string, Set<string>>();
  readonly #hosts = new Map<string, number>();
  readonly #policies = new Set<string>();
  readonly #profiles: { readonly size: number };
  readonly #tiers = new Set<string>();

  /** @param profiles A live view of the number of profiles in the cluster. */
  constructor(profiles: { readonly size: number }) {
    this.#profiles = profiles;
  }

  /** Records that a workload endpoint was added (1) or removed (-1). */
  onWorkload(hostname: string, change: 1 | -1): void {
    this.#workloads += change;
    this.#onHost(hostname, change);
  }

  /** Records that a host endpoint was added (1) or removed (-1). */
  onHostEndpoint(hostname: string, change: 1 | -1): void {
    this.#hostEndpoints += change;
    this.#onHost(hostname, change);
  }

  setNode(hostname: string, present: boolean): void {
    if (this.#nodes.has(hostname) === present) return;
    if (present) this.#nodes.add(hostname);
    else this.#nodes.delete(hostname);
    this.#onHost(hostname, present ? 1 : -1);
  }

  /** Records whether a per-host setting exists, for any host in the cluster. */
  setHostConfig(hostname: string, name: string, present: boolean): void {
    const names = this.#settings.get(hostname) ?? new Set();
    const before = names.size;
    toggle(names, name, present);
    if (before === 0 && names.size > 0) {
      this.#settings.set(hostname, names);
      this.#onHost(hostname, 1);
    } else if (before > 0 && names.size === 0) {
      this.#settings.delete(hostname);
      this.#onHost(hostname, -1);
    }
  }

  setPolicy(path: string, present: boolean): void {
    toggle(this.#policies, path, present);
  }

  setTier(name: string, present: boolean): void {
    toggle(this.#tiers, name, present);
  }

  get stats(): GraphStats {
    return {
      hosts: this.#hosts.size,
      workloadEndpoints: this.#workloads,
      hostEndpoints: this.#hostEndpoints,
      policies: this.#policies.size,
      profiles: this.#profiles.size,
      tiers: this.#tiers.size,
    };
  }

  #onHost(hostname: string, change: 1 | -1): void {
    const count = (this.#hosts.get(hostname) ?? 0) + change;
    if (count === 0) this.#hosts.delete(hostname);
    else this.#hosts.set(hostname, count);
  }
}

function toggle(set: Set<string>, name: string, present: boolean): void {
  if (present) set.add(name);
  else set.delete(name);
}
