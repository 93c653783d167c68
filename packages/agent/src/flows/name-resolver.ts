import { type Clock, putRecent } from "@bulrush/base";
import type { FelixConfig } from "@bulrush/config";
import type { SyncStatus, Update } from "@bulrush/model";
import { ANY_ADDRESS } from "@bulrush/proto";
import { type FlowName, type FlowPeer, type NameLookup, peerKey } from "@bulrush/proto/flows";
import { AddressHistory } from "@bulrush/verdict/history";
import type { Source } from "../source/source.ts";
import { NameCache } from "./name-cache.ts";

const HOST_ADDRESSES_MAX_AGE_MS = 30_000;
const SIGNATURE_MAX_AGE_MS = 300_000;
const MAX_SIGNATURES = 1024;

export interface NameResolverOptions {
  readonly node: string;
  readonly clock: Clock;
  /** Lists the addresses of this host's interfaces. The datastore lacks some, such as that of a pod bridge. */
  readonly hostAddresses: () => readonly string[];
}

/** Names addresses as of a time: through Typha if the source is Typha, and otherwise from the agent's own updates. */
export class NameResolver {
  source: Pick<Source, "lookUpNames" | "report"> | undefined;
  settings: Pick<FelixConfig, "DNSTrustedServers" | "ShadowMode"> | undefined;
  readonly cache: NameCache;
  readonly #options: NameResolverOptions;
  /** With Typha, this has only the local pods and their namespaces. */
  readonly #history: AddressHistory;
  /** Typha's signatures of local workloads, by peer key. */
  readonly #signatures = new Map<string, { readonly signed: Pick<FlowPeer, "signature">; readonly atMs: number }>();
  #host = { addresses: new Set<string>(), atMs: -Infinity };

  constructor(options: NameResolverOptions) {
    this.#options = options;
    this.#history = new AddressHistory(options.clock);
    this.cache = new NameCache(options.clock, async (lookups) => (await this.source?.lookUpNames?.(lookups)) ?? []);
  }

  get isConnected(): boolean {
    return this.source?.report().connected === true;
  }

  onUpdates(updates: readonly Update[]): void {
    if (this.source?.lookUpNames === undefined) return this.#history.onUpdates(updates);
    const { node } = this.#options;
    const isNeeded = ({ key }: Update): boolean =>
      key.type === "WorkloadEndpoint" ? key.hostname === node : key.type === "Resource" && key.kind === "Profile";
    this.#history.onUpdates(updates.filter(isNeeded));
    // A stream without a scope has remote pods in place of address changes.
    if (updates.some(({ key }) => key.type === "WorkloadEndpoint" && key.hostname !== node))
      this.cache.invalidate(ANY_ADDRESS);
  }

  onStatusUpdated(status: SyncStatus): void {
    this.#history.onStatusUpdated(status);
  }

  /** Returns the local pod or the host that a lookup asks for, if the agent knows it. */
  ownPeer(lookup: NameLookup): FlowPeer | undefined {
    const { clock, hostAddresses, node } = this.#options;
    const { address, pod, service } = lookup;
    if (pod !== undefined) {
      const peer = this.#history.lookUp(lookup, node)?.peer;
      return peer?.kind === "workload" ? peer : undefined;
    }
    if (clock.monotonicMs() - this.#host.atMs > HOST_ADDRESSES_MAX_AGE_MS)
      this.#host = { addresses: new Set(hostAddresses()), atMs: clock.monotonicMs() };
    return service === undefined && this.#host.addresses.has(address)
      ? { kind: "node", name: node, address }
      : undefined;
  }

  /** Returns whether a Service, as `NAMESPACE/NAME`, is a trusted DNS resolver. */
  isTrusted(service = ""): boolean {
    return this.settings?.DNSTrustedServers.includes(`k8s-service:${service}`) === true;
  }

  /** Returns whether another local pod than the lookup's may have had its address, or undefined until that is known. */
  hasRival({ pod, ...lookup }: NameLookup): boolean | undefined {
    if (pod === undefined) return false;
    const peer = this.#history.lookUp(lookup, this.#options.node)?.peer;
    return peer && (peer.kind === "workload" ? `${peer.namespace}/${peer.pod}` !== pod : peer.kind === "unknown");
  }

  /** Returns the final answers that are available now. Calls must not overlap. */
  async lookUp(lookups: readonly NameLookup[]): Promise<Map<NameLookup, FlowName | undefined>> {
    const { isConnected } = this;
    const names = new Map(lookups.map((lookup) => [lookup, this.#withoutTypha(lookup, isConnected)]));
    if (this.source?.lookUpNames === undefined || !isConnected) return names;
    const asked = lookups.filter((lookup) => names.get(lookup) === undefined);
    const answers = await this.cache.lookUp(asked);
    const atMs = this.#options.clock.monotonicMs();
    for (const [i, lookup] of asked.entries()) {
      names.set(lookup, answers[i]);
      const peer = answers[i]?.peer;
      if (lookup.pod === undefined || peer?.kind !== "workload") continue;
      const signed = peer.signature === undefined ? {} : { signature: peer.signature };
      putRecent(this.#signatures, peerKey(peer), { signed, atMs }, MAX_SIGNATURES);
    }
    return names;
  }

  #withoutTypha(lookup: NameLookup, isConnected: boolean): FlowName | undefined {
    const { clock, node } = this.#options;
    const hasTypha = this.source?.lookUpNames !== undefined;
    const peer = this.ownPeer(lookup);
    if (peer === undefined) return hasTypha || !isConnected ? undefined : this.#history.lookUp(lookup, node);
    if (!hasTypha || peer.kind === "node") return { peer };
    const cached = this.#signatures.get(peerKey(peer));
    if (cached === undefined || (isConnected && clock.monotonicMs() - cached.atMs > SIGNATURE_MAX_AGE_MS))
      return undefined;
    return { peer: { ...peer, ...cached.signed } };
  }
}
