import { setOrDelete } from "@bulrush/base";
import type { HostEndpoint, Tier, WorkloadEndpoint } from "@bulrush/model";
import { sameValue } from "@bulrush/model";
import type { EventSequencer } from "../sequencer/event-sequencer.ts";
import { workloadIdText } from "../state/id-text.ts";
import type { ActiveRules } from "./active-rules.ts";
import { hostMessage, workloadId, workloadMessage } from "./endpoint-message.ts";
import { type PlacementListener, policiesOf } from "./policy-matcher.ts";
import type { LocalEndpoint, PolicyGroup } from "./policy-state.ts";
import { TierLists } from "./tier-lists.ts";

/** The data from which an endpoint's most recent dataplane message was built. */
interface SentEndpoint {
  readonly value: WorkloadEndpoint | HostEndpoint;
  readonly lists: TierLists;
}

/** Maximum number of TierLists cached between flushes. */
const MAX_LISTS = 4096;

/**
 * Computes the ordered tiers and policies of each local endpoint.
 *
 * Endpoints with the same policies share their lists, which are cached until a tier or a policy's placement changes.
 *
 * Invariant: after a flush, the sequencer has the current state of every local endpoint, `#sent` has an entry for each
 * endpoint, and `#lists` reflects the current policies and tiers.
 */
export class PolicyResolver implements PlacementListener {
  readonly #sequencer: EventSequencer;
  readonly #withHost: boolean;
  readonly #tiers = new Map<string, Tier>();
  readonly #dirtyEndpoints = new Map<string, LocalEndpoint>();
  readonly #dirtyGroups = new Set<PolicyGroup>();
  #tiersDirty = false;
  #listsStale = false;
  #lists = new Map<string, TierLists>();
  readonly #sent = new Map<string, SentEndpoint>();

  /** @param withHost Whether endpoint IDs include the hostname. */
  constructor(sequencer: EventSequencer, withHost: boolean) {
    this.#sequencer = sequencer;
    this.#withHost = withHost;
  }

  onEndpointDirty(endpoint: LocalEndpoint): void {
    this.#dirtyEndpoints.set(endpoint.path, endpoint);
  }

  onGroupDirty(group: PolicyGroup): void {
    this.#listsStale = true;
    // Skip a policy group that selects no endpoint. If an endpoint matches later, onEndpointDirty() reports it.
    if (group.matchCount > 0) this.#dirtyGroups.add(group);
  }

  setTier(name: string, tier: Tier | undefined): void {
    const old = this.#tiers.get(name);
    if (old === tier || (old !== undefined && sameValue(old, tier))) return;
    setOrDelete(this.#tiers, name, tier);
    this.#tiersDirty = true;
  }

  /** Recomputes the dirty endpoints. Must not be called before the first in-sync status. */
  flush(rules: ActiveRules): void {
    if (this.#tiersDirty) for (const endpoint of rules.endpoints) this.onEndpointDirty(endpoint);
    if (this.#tiersDirty || this.#listsStale) this.#lists.clear();
    this.#tiersDirty = false;
    this.#listsStale = false;
    for (const group of this.#dirtyGroups)
      rules.matcher.forEachEndpoint(group, (endpoint) => this.onEndpointDirty(endpoint));
    this.#dirtyGroups.clear();
    for (const endpoint of this.#dirtyEndpoints.values()) this.#resolve(endpoint);
    this.#dirtyEndpoints.clear();
  }

  #resolve(endpoint: LocalEndpoint): void {
    const { path, key, value } = endpoint;
    if (value === undefined) {
      this.#sent.delete(path);
      this.#remove(endpoint);
      return;
    }
    const lists = this.#listsOf(endpoint);
    const sent = this.#sent.get(path);
    if (sent?.value === value && this.#sameLists(key.type, sent.lists, lists)) return;
    this.#sent.set(path, { value, lists });
    if (key.type === "WorkloadEndpoint") {
      const id = workloadId(key, this.#withHost);
      const message = workloadMessage(value as WorkloadEndpoint, lists.workload);
      this.#sequencer.workloads.update(workloadIdText(id), { msg: "WorkloadEndpointUpdate", id, endpoint: message });
    } else {
      const id = this.#hostId(key.hostname, key.endpoint);
      const message = hostMessage(value as HostEndpoint, lists.host);
      this.#sequencer.hosts.update(id, { msg: "HostEndpointUpdate", id, endpoint: message });
    }
  }

  #remove(endpoint: LocalEndpoint): void {
    const { key } = endpoint;
    if (key.type === "WorkloadEndpoint") {
      const id = workloadId(key, this.#withHost);
      this.#sequencer.workloads.remove(workloadIdText(id), { msg: "WorkloadEndpointRemove", id });
    } else {
      const id = this.#hostId(key.hostname, key.endpoint);
      this.#sequencer.hosts.remove(id, { msg: "HostEndpointRemove", id });
    }
  }

  #hostId(hostname: string, endpoint: string): string {
    return this.#withHost ? `${hostname}/${endpoint}` : endpoint;
  }

  #sameLists(type: LocalEndpoint["key"]["type"], a: TierLists, b: TierLists): boolean {
    if (a === b) return true;
    return type === "WorkloadEndpoint" ? sameValue(a.workload, b.workload) : sameValue(a.host, b.host);
  }

  #listsOf(endpoint: LocalEndpoint): TierLists {
    const ids: number[] = [];
    for (const group of endpoint.matches) ids.push(group.id);
    const signature = ids.sort((a, b) => a - b).join();
    let lists = this.#lists.get(signature);
    if (lists === undefined) {
      lists = new TierLists(policiesOf(endpoint.matches), this.#tiers);
      if (this.#lists.size >= MAX_LISTS) this.#lists = new Map();
      this.#lists.set(signature, lists);
    }
    return lists;
  }
}
