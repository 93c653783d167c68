import { compareStrings } from "@bulrush/base";
import { type LabelMap, type Resource, sameValue } from "@bulrush/model";
import { parseSelector, tryParseSelector } from "@bulrush/selector";
import type { LabelKeys } from "../labels/label-set.ts";
import { compileSelector, type MatchNode, matches } from "../labels/match-node.ts";
import type { SelectorSetSpec } from "../sets/ip-set-spec.ts";
import type { ActiveRules } from "./active-rules.ts";
import type { ComputedData } from "./endpoint-message.ts";
import { LiveMigrations } from "./live-migrations.ts";
import type { PolicyResolver } from "./policy-resolver.ts";

/** The BGPPeer fields that select nodes and local workloads. */
interface PeerSpec {
  readonly node?: string;
  readonly nodeSelector?: string;
  readonly localWorkloadSelector?: string;
}

const NO_LABELS: LabelMap = new Map();

/**
 * Selects pods in Istio's ambient mesh: pods that opt in, and pods in an ambient namespace that do not opt out. The
 * orchestrator label excludes network sets.
 */
const AMBIENT =
  "projectcalico.org/orchestrator == 'k8s' && " +
  "((pcns.istio.io/dataplane-mode == 'ambient' && istio.io/dataplane-mode != 'none') || " +
  "istio.io/dataplane-mode == 'ambient')";

/** The IP set of all pods in the ambient mesh; its id is fixed. */
export const AMBIENT_SET: SelectorSetSpec = {
  kind: "selector",
  id: "all-istio-weps",
  type: "IP",
  selector: parseSelector(AMBIENT),
};

/**
 * Computes the BGP peer, ambient mesh membership and live migration role of local workload endpoints. Few hosts use
 * these features, so any input change recomputes the data for all endpoints.
 *
 * Invariant: after a flush, the policy resolver has the current data of every local workload endpoint.
 */
export class EndpointDataResolver {
  readonly #keys: LabelKeys;
  readonly #hostname: string;
  readonly #ambient: MatchNode | undefined;
  readonly #peers = new Map<string, PeerSpec>();
  readonly #migrations: LiveMigrations;
  #nodeLabels: LabelMap | undefined;
  #dirty = true;

  constructor(keys: LabelKeys, hostname: string, istioAmbient: boolean) {
    this.#keys = keys;
    this.#hostname = hostname;
    this.#migrations = new LiveMigrations(keys);
    if (istioAmbient) this.#ambient = compileSelector(AMBIENT_SET.selector.root, keys);
  }

  setPeer(name: string, resource: Resource | undefined): void {
    const spec = resource?.spec as PeerSpec | undefined;
    if (sameValue(this.#peers.get(name), spec)) return;
    // Ignore BGPPeers without a workload selector; an empty selector matches no workload here.
    if (spec?.localWorkloadSelector) this.#peers.set(name, spec);
    else if (!this.#peers.delete(name)) return;
    this.#dirty = true;
  }

  setMigration(path: string, resource: Resource | undefined): void {
    this.#migrations.set(path, resource);
    this.#dirty = true;
  }

  setNodeLabels(labels: LabelMap | undefined): void {
    if (sameValue(this.#nodeLabels, labels)) return;
    this.#nodeLabels = labels;
    this.#dirty = true;
  }

  /** Call when a local endpoint or its inherited labels change. The next `flush` recomputes derived endpoint fields. */
  onEndpointsChanged(): void {
    this.#dirty = true;
  }

  flush(rules: ActiveRules, resolver: PolicyResolver): void {
    if (!this.#dirty) return;
    this.#dirty = false;
    const peers = this.#localPeers();
    const isNeeded = peers.length > 0 || this.#ambient !== undefined || this.#migrations.size > 0;
    if (!isNeeded && !resolver.hasComputed) return;
    for (const endpoint of rules.endpoints) {
      if (endpoint.key.type !== "WorkloadEndpoint") continue;
      const peer = peers.find(({ node }) => matches(node, endpoint));
      const isAmbient = this.#ambient !== undefined && matches(this.#ambient, endpoint);
      const data: ComputedData = {
        ...(peer !== undefined && { local_bgp_peer: { bgp_peer_name: peer.name } }),
        ...(isAmbient && { is_istio_ambient: true }),
        ...this.#migrations.dataOf(endpoint.key, endpoint.value?.labels ?? NO_LABELS, endpoint),
      };
      resolver.setComputed(endpoint, data);
    }
  }

  /** Returns the BGPPeers that select this node, sorted by name. A workload uses the first peer that selects it. */
  #localPeers(): { readonly name: string; readonly node: MatchNode }[] {
    const out: { readonly name: string; readonly node: MatchNode }[] = [];
    for (const [name, spec] of [...this.#peers].sort(([a], [b]) => compareStrings(a, b))) {
      if (!this.#selectsNode(spec)) continue;
      const parsed = tryParseSelector(spec.localWorkloadSelector ?? "");
      if (parsed.ok) out.push({ name, node: compileSelector(parsed.selector.root, this.#keys) });
    }
    return out;
  }

  #selectsNode(spec: PeerSpec): boolean {
    if (spec.node) return spec.node === this.#hostname;
    if (!spec.nodeSelector) return true;
    const parsed = tryParseSelector(spec.nodeSelector);
    return parsed.ok && this.#nodeLabels !== undefined && parsed.selector.evaluate(this.#nodeLabels);
  }
}
