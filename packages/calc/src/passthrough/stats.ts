import { addCount, setOrDelete } from "@bulrush/base";
import type { ClusterCounts } from "@bulrush/model";

export type GraphStats = ClusterCounts;

/**
 * Counts cluster objects by key presence, so that an incorrect update type cannot skew the counts.
 *
 * Invariant: `#hosts` counts one reference per endpoint on a host, one for its Node and one per setting.
 */
export class StatsCollector {
  #workloads = 0;
  #hostEndpoints = 0;
  readonly #nodes = new Set<string>();
  /** The hosts that have each per-host setting. There are far fewer settings than hosts. */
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
    addCount(this.#hosts, hostname, change);
  }

  /** Records that a host endpoint was added (1) or removed (-1). */
  onHostEndpoint(hostname: string, change: 1 | -1): void {
    this.#hostEndpoints += change;
    addCount(this.#hosts, hostname, change);
  }

  setNode(hostname: string, present: boolean): void {
    this.#setHost(this.#nodes, hostname, present);
  }

  /** Records whether a per-host setting exists, for any host in the cluster. */
  setHostConfig(hostname: string, name: string, present: boolean): void {
    const hosts = this.#settings.get(name) ?? new Set();
    this.#setHost(hosts, hostname, present);
    setOrDelete(this.#settings, name, hosts.size > 0 ? hosts : undefined);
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

  #setHost(hosts: Set<string>, hostname: string, present: boolean): void {
    if (hosts.has(hostname) !== present) addCount(this.#hosts, hostname, present ? 1 : -1);
    toggle(hosts, hostname, present);
  }
}

function toggle(set: Set<string>, name: string, present: boolean): void {
  if (present) set.add(name);
  else set.delete(name);
}
