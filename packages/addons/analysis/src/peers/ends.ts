/** The sources and destinations of flows, in the form in which a search evaluates them in several states. */
import { getOrInsert, must } from "@bulrush/base";
import type { StateWorkload } from "@bulrush/calc";
import { parseProfileName } from "@bulrush/convert";
import { type Address, parseAddress } from "@bulrush/ip";
import type { PolicyID, TierInfo } from "@bulrush/proto";
import { endAddresses, type Flow, type FlowEnd, isNodeAddress, type ResolvedEnd } from "@bulrush/verdict";
import { HOST_STAGES, hostChains, type EndpointPolicies } from "../classes/policy-chain.ts";
import type { Traffic } from "../classes/traffic-set.ts";
import { type VariableValues, type Condition, holds, WILDCARD } from "./conditions.ts";
import type { Role } from "./distinctions.ts";
import { filterTiers, type OpenState } from "./open-state.ts";
import type { Possible } from "./possible.ts";

/** Tiers, and then profiles, in which the first rule that allows or denies a packet ends the evaluation. */
export interface Chain extends EndpointPolicies {
  /** Set if the tiers also list policies that may not select the endpoint. */
  readonly selects?: (id: PolicyID) => Condition;
  /** Set for a chain of a host endpoint that is known to apply the default actions of its tiers, as a workload does. */
  readonly hasDefaults?: boolean;
}

/** The way from a Service to one of its backends. */
export interface ServiceRoute {
  /** The backend's port, unless it is the one that the client uses. */
  readonly port: number | undefined;
  /** Set if only the clients on these nodes are served. */
  readonly nodes: readonly (string | undefined)[] | undefined;
  /** Adds the translation to a flow that goes directly to the backend. */
  apply(flow: Flow, client: Version): Flow;
}

/** One end of a flow in one state. */
export interface Version {
  /** The first address of each IP version. A possible end takes each address that rules distinguish instead. */
  readonly addresses: readonly Address[];
  readonly node?: string | undefined;
  /** The namespace of a known pod. */
  readonly namespace?: string | undefined;
  /** The policies of a workload. */
  readonly own?: Chain | undefined;
  /** The policies of the host endpoints that the end's traffic may traverse. */
  readonly hosts: readonly Chain[];
  readonly isHost?: boolean;
  /** Set if the end is reached through a Service. */
  readonly route?: ServiceRoute;
  /**
   * Returns the end for `Explainer.explain`. Only a possible end uses `assignment` and `assumed`.
   *
   * @param tiers Replaces the tiers of `own`.
   */
  resolve(
    assignment: VariableValues,
    assumed: Pick<ResolvedEnd, "address" | "isMember">,
    tiers?: readonly TierInfo[],
  ): FlowEnd;
}

/** One end of a flow in every state. */
export interface End {
  readonly name: string;
  /** Undefined for a state in which the end does not exist. */
  readonly versions: readonly (Version | undefined)[];
  /** Set if the end's labels are not all known. */
  readonly possible?: Possible | undefined;
  /** Completes the description of a possible end. */
  readonly suffix?: string;
  /** Set if the labels of its host endpoint are not known. */
  readonly possibleHost?: Possible | undefined;
  /** The protocol and port of a Service. */
  readonly traffic?: Traffic;
}

/** Returns a version without policies of its own: a workload if it has a node, and otherwise an address. */
export function unprotected(open: OpenState, addresses: readonly Address[], node?: string): Version {
  const workload = node === undefined ? undefined : workloadOf(node, "k8s", [], [open.profileOf(WILDCARD)]);
  return {
    addresses,
    node,
    hosts: hostChains(open.state, node, false),
    resolve: (_, assumed) => ({ assumed: { ...assumed, workload, host: undefined } }),
  };
}

/**
 * Returns a possible pod, workload, network set or node.
 *
 * @param node Where it runs. Without one, it has no policies of its own.
 */
export function possibleEnd(states: readonly OpenState[], possible: Possible, node?: string, name = ""): End {
  const { kind, namespace = WILDCARD, profile, facts } = possible.spec;
  const versions = states.map((open, index): Version | undefined => {
    if (facts !== undefined && facts[index] === undefined) return undefined;
    if (node === undefined || kind === "network set") return unprotected(open, []);
    if (kind === "node")
      return { addresses: [], node, hosts: [], isHost: true, resolve: (_, end) => asHost(node, end) };
    const conditions = new Map<PolicyID, Condition>();
    const selects = (id: PolicyID): Condition =>
      getOrInsert(conditions, id, () => possible.matches(index, open.selectorOf(id)));
    const own = { tiers: open.tiersIn(namespace), profiles: [profile ?? open.profileOf(namespace)], selects };
    return {
      addresses: [],
      node,
      own,
      hosts: hostChains(open.state, node, false),
      resolve(assignment, assumed, tiers = filterTiers(own.tiers, (id) => holds(selects(id), assignment))) {
        const workload = workloadOf(node, kind === "pod" ? "k8s" : WILDCARD, tiers, own.profiles);
        return { assumed: { ...assumed, workload, host: undefined } };
      },
    };
  });
  return { name, versions, possible };
}

/** Returns a possible host endpoint or, with `behind`, a pod whose traffic that host forwards. Only a pod with facts has policies. */
export function possibleHostEnd(states: readonly OpenState[], node: string, host: Possible, behind?: Possible): End {
  const profiles = host.spec.profile === undefined ? [] : [host.spec.profile];
  const versions = states.map((open, index): Version => {
    const selects = (id: PolicyID): Condition => id.namespace === "" && host.matches(index, open.selectorOf(id));
    const hosts = HOST_STAGES.filter((stage) => !behind || stage !== "tiers").map((stage) => ({
      tiers: filterTiers(open.everyPolicy[stage], (id) => selects(id) !== false),
      profiles: stage === "tiers" ? profiles : [],
      selects,
      hasDefaults: stage === "tiers" || stage === "forward_tiers",
    }));
    const pod =
      (behind?.spec.facts && possibleEnd(states, behind, node).versions[index]) ?? unprotected(open, [], node);
    return {
      own: pod.own,
      addresses: [],
      node,
      hosts,
      isHost: !behind,
      resolve(assignment, assumed, tiers) {
        open.assumeHostPolicies(node, profiles, (id) => holds(selects(id), assignment));
        return behind ? pod.resolve(assignment, assumed, tiers) : asHost(node, assumed);
      },
    };
  });
  return { name: "", versions, possible: behind ?? host, possibleHost: behind && host };
}

/** Returns the version of an end in a state in which it exists. */
export function versionOf({ versions }: End): Version {
  return must(versions.findLast(Boolean), "version");
}

/**
 * Returns every address at which a rule on the way may see an end that has `addresses`, in a flow without a Service.
 * Returns undefined for a host, which chooses among many.
 */
export function visibleAddresses(
  { state, explainer }: OpenState,
  { isHost, node }: Version,
  addresses: readonly Address[],
  role: Role,
): readonly Address[] | undefined {
  if (isHost || addresses.some((address) => isNodeAddress(state, address))) return undefined;
  if (role === "dst" || node === undefined) return addresses;
  // The source's node may masquerade it.
  const ofNode = endAddresses(state, { host: { name: node }, workload: undefined, address: undefined });
  const configured = parseAddress(explainer.settingsOf(node).NATOutgoingAddress ?? "");
  return [...addresses, ofNode[4], ofNode[6], configured].filter((address) => address !== undefined);
}

function asHost(name: string, assumed: Pick<ResolvedEnd, "address" | "isMember">): FlowEnd {
  return { assumed: { ...assumed, workload: undefined, host: { name } } };
}

/** Returns a workload that is not in the state. */
export function workloadOf(
  hostname: string,
  orchestrator: string,
  tiers: readonly TierInfo[],
  profile_ids: readonly string[],
): StateWorkload {
  const addresses = { ipv4_nets: [], ipv6_nets: [], allow_spoofed_source_prefixes: [] };
  const { namespace = WILDCARD } = parseProfileName(profile_ids[0] ?? "") ?? {};
  return {
    id: { hostname, orchestrator, workload: `${namespace}/${WILDCARD}`, endpoint: "eth0" },
    endpoint: {
      state: "active",
      name: "",
      mac: "",
      tiers,
      profile_ids,
      annotations: new Map(),
      qos_policies: [],
      ...addresses,
    },
  };
}
