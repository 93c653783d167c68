/**
 * Most flows of a large cluster have nothing to do with a given change. This module finds the steps of policy that can
 * give a flow another verdict, so that a search can leave out the flows that match none of them.
 *
 * A verdict is a function of four things:
 * 1. The nodes, with their settings, pools and tunnels. If they differ, nothing is left out.
 * 2. The place and the addresses of both ends. If they differ, no flow of that end is left out.
 * 3. The steps of both ends' policy. See `differenceOf`.
 * 4. Which of the IP sets in those steps contain each end.
 */
import { addMember, getOrInsert, must } from "@bulrush/base";
import { type Address, formatAddress, isHostCidr, parseCidr } from "@bulrush/ip";
import { type Key, sameValue, type Update } from "@bulrush/model";
import { hostEndpointsOf, isNodeAddress } from "@bulrush/verdict";
import { chainRules, hostChains } from "../classes/policy-chain.ts";
import type { AnalyzedCluster } from "./cluster.ts";
import { type Role, setsOf } from "./distinctions.ts";
import { type End, visibleAddresses } from "./ends.ts";
import { isPossibleHost, type OpenState } from "./open-state.ts";
import { differenceOf, type SideDifference, type Step } from "./side-difference.ts";
import type { Side } from "./sides.ts";
import type { Spend } from "./solutions.ts";

/** The keys that affect a verdict only through 2 to 4. Any other key counts as a change to the nodes. */
const POLICY_KEYS: ReadonlySet<string> = new Set<Key["type"]>([
  "Policy",
  "Tier",
  "ProfileRules",
  "ProfileLabels",
  "WorkloadEndpoint",
  "NetworkSet",
]);
const POLICY_RESOURCES: ReadonlySet<string> = new Set(["Profile", "KubernetesService", "KubernetesEndpointSlice"]);

/** The differences between the two states of a cluster. */
export class Changes {
  readonly #cluster: AnalyzedCluster;
  readonly #spend: Spend;
  readonly #hasSameNodes: boolean;
  /** For the address of a pod, the IP sets that list it in only one state. */
  readonly #setsByPod = new Map<string, Set<string>>();
  /** The IP sets that list any other address or network in only one state. */
  readonly #setsOfOthers = new Set<string>();
  /** The IP sets with any of these differences. */
  readonly #sets = new Set<string>();
  readonly #sides = new WeakMap<Side, { readonly difference: SideDifference | undefined }>();
  readonly #hasSameHostPolicy = new Map<string, boolean>();

  constructor(cluster: AnalyzedCluster, spend: Spend) {
    this.#spend = spend;
    this.#cluster = cluster;
    const [before, after] = cluster.states;
    this.#hasSameNodes = before !== undefined && after !== undefined && sameValue(nodesOf(before), nodesOf(after));
    // An IP set that one state lacks is used only by rules that this state lacks too.
    for (const [id, { members }] of before?.state.ipSets ?? []) {
      const others = after?.state.ipSets.get(id)?.members ?? members;
      for (const member of members) if (!others.has(member)) this.#addMember(id, member);
      for (const member of others) if (!members.has(member)) this.#addMember(id, member);
    }
  }

  /** Returns whether a peer has the same addresses in both states, and no IP set gains or loses it as a pod. */
  isSamePeer([before = [], after = []]: readonly (readonly Address[])[]): boolean {
    return sameValue(before, after) && !before.some((address) => this.#setsByPod.has(formatAddress(address)));
  }

  /**
   * Returns the steps that can make the states differ for a flow. If it matches none of them, its verdict is the same.
   *
   * @param ends The ends of the flow. If one is left out, the result holds for any address that `isSamePeer` accepts.
   * @param sides The egress of the source and the ingress of the destination.
   * @returns Undefined if any flow may differ.
   */
  stepsFor(ends: Partial<Record<Role, End>>, sides: readonly Side[]): readonly Step[] | undefined {
    if (!this.#hasSameNodes || !Object.values(ends).every((end) => this.#isInSamePlace(end))) return undefined;
    const tests = (["src", "dst"] as const).flatMap((role) => (ends[role] ? this.#setTest(ends[role], role) : []));
    const steps = new Set<Step>();
    for (const side of sides) {
      const { difference } = getOrInsert(this.#sides, side, () => ({ difference: differenceOf(side, this.#spend) }));
      if (difference === undefined) return undefined;
      for (const step of difference.changed) steps.add(step);
      for (const [id, users] of difference.unchangedBySet)
        if (this.#setsOfOthers.has(id) || tests.some((mayDiffer) => mayDiffer(id)))
          for (const step of users) steps.add(step);
    }
    return [...steps];
  }

  #addMember(id: string, member: string): void {
    this.#sets.add(id);
    // A member is an address or a network, and may continue with ",tcp:80".
    const cidr = must(parseCidr(member.replace(/,.*/, "")), member);
    const address = formatAddress(cidr);
    const isPod = this.#cluster.states.some(
      ({ state }) => state.endpointsWithAddress(address).length > 0 && !isNodeAddress(state, cidr),
    );
    if (isPod && isHostCidr(cidr)) addMember(this.#setsByPod, address, id);
    else this.#setsOfOthers.add(id);
  }

  /** Returns a test for the IP sets, besides `#setsOfOthers`, that may contain an end in only one state. */
  #setTest({ versions: [version], possible }: End, role: Role): (id: string) => boolean {
    const open = must(this.#cluster.states[0], "state");
    // The addresses that a search gives a possible end belong to no pod, except where its peer is a host.
    const addresses = version && visibleAddresses(open, version, version.addresses, role);
    const ofAddresses = addresses?.flatMap((address) => [...(this.#setsByPod.get(formatAddress(address)) ?? [])]);
    const sets = ofAddresses === undefined ? this.#sets : new Set(ofAddresses);
    if (possible?.mayChange !== true) return (id) => sets.has(id);
    return (id) => sets.has(id) || possible.mayChangeIn(open.describeIpSet(id));
  }

  #isInSamePlace({ versions, possibleHost }: End): boolean {
    // A Service translates packets, and a tunnel's outer packet meets host policy that a pod's side does not list.
    if (possibleHost !== undefined || versions.some((version) => version === undefined || version.route)) return false;
    const [before, after] = versions.map((it) => [it?.node, it?.addresses, it?.isHost, it?.own?.attributes, !it?.own]);
    const node = versions[0]?.node;
    return sameValue(before, after) && (node === undefined || isPossibleHost(node) || this.#isSameHost(node));
  }

  /** Returns whether the host endpoints of a node have the same rules, and treat the addresses of nodes alike. */
  #isSameHost(node: string): boolean {
    return getOrInsert(this.#hasSameHostPolicy, node, () => {
      const [before, after] = this.#cluster.states.map(({ state }) => ({
        endpoints: hostEndpointsOf(state, node),
        rules: hostChains(state, node, true).flatMap((chain) => [
          chainRules(state, chain, "ingress"),
          chainRules(state, chain, "egress"),
        ]),
      }));
      const sets = before?.rules.flat().flatMap(setsOf) ?? [];
      return sameValue(before, after) && !sets.some((id) => this.#setsOfOthers.has(id));
    });
  }
}

/** Returns the values that describe the nodes, by path. */
function nodesOf({ updates }: OpenState): Map<string, unknown> {
  const isPolicy = ({ key }: Update): boolean =>
    key.type === "Resource" ? POLICY_RESOURCES.has(key.kind) : POLICY_KEYS.has(key.type);
  return new Map(updates.filter((update) => !isPolicy(update)).map(({ path, value }) => [path, value]));
}
