/** Reads the part of the cluster's state that a replay of some flows needs. The whole state would take seconds to load. */
import {
  formatKey,
  type HostEndpoint,
  NAMESPACE_LABEL,
  NAMESPACE_PROFILE_PREFIX,
  type Policy,
  type Rule,
  SERVICE_ACCOUNT_PROFILE_PREFIX,
  serviceOfSlice,
  type ServiceResource,
  stateInEffect,
  type Update,
} from "@bulrush/model";
import { endsOf, type FlowPeer, localEnd, type RecordedFlow } from "@bulrush/proto/flows";
import { parseSelector } from "@bulrush/selector";
import { isKubernetesPolicy } from "@bulrush/verdict";
import type { ReadStored, Ref } from "./stored-index.ts";

interface StateRequest {
  readonly flows: readonly RecordedFlow[];
  /** The namespaces whose policies are read, with "" for the global ones. */
  readonly scopes: ReadonlySet<string>;
  /** The nodes whose settings and host endpoints are read. */
  readonly nodes: readonly string[];
  /** Keys that are not stored yet, and whose references are also read. */
  readonly written: readonly Update[];
}

/** Returns the policies that are in effect at `nowMs`, and everything that they and the flows refer to. */
export async function readAdviceState(request: StateRequest, read: ReadStored, nowMs: number): Promise<Update[]> {
  const { flows, scopes, nodes, written } = request;
  const storedPolicies = await read(scopes.values().map((scope): Ref => ["policy", scope]));
  const policies = stateInEffect(storedPolicies, nowMs);
  const ofHosts = ["", ...nodes].flatMap((node): Ref[] => [
    ["host", node],
    ["hostEndpoint", node],
  ]);
  const others = await read([["tier"], ["pool"], ...profilesOf(flows.flatMap(endsOf)), ...ofHosts]);
  const referenced = await readReferenced([...written, ...policies, ...others], read);
  const byPath = new Map([...others, ...policies, ...referenced].map((update) => [update.path, update]));
  return [...byPath.values()];
}

/** Returns the state that decides the flows at the ends that recorded them. */
export function readStateFor(flows: readonly RecordedFlow[], read: ReadStored, nowMs: number): Promise<Update[]> {
  const scopes = new Set(["", ...flows.map((flow) => localEnd(flow).namespace ?? "")]);
  const nodes = new Set(flows.flatMap(nodesOf));
  return readAdviceState({ flows, scopes, nodes: [...nodes], written: [] }, read, nowMs);
}

/** Reads the Services, network sets and profiles that policies and host endpoints may refer to. */
async function readReferenced(updates: readonly Update[], read: ReadStored): Promise<Update[]> {
  const refs = new Map<string, Ref>();
  const add = (ref: Ref): unknown => refs.set(JSON.stringify(ref), ref);
  const services = new Set<string | undefined>();
  for (const { key, value } of updates) {
    const profiles = key.type === "HostEndpoint" ? (value as HostEndpoint).profile_ids : [];
    for (const name of profiles) {
      add(profilePath(name));
      add(formatKey({ type: "ProfileRules", name }));
    }
    if (key.type !== "Policy") continue;
    for (const rule of [...(value as Policy).inbound_rules, ...(value as Policy).outbound_rules])
      for (const end of ["src", "dst"] as const) {
        // The peers of Kubernetes policies are never network sets.
        if (!isKubernetesPolicy(key.kind)) setsOf(rule, end).forEach(add);
        const name = rule[`${end}_service`];
        if (!name) continue;
        const namespace = rule[`${end}_service_ns`] ?? "";
        services.add(`${namespace}/${name}`);
        add(formatKey({ type: "Resource", kind: "KubernetesService", namespace, name }));
        add(["slice", namespace]);
      }
  }
  const isSlice = ({ key }: Update): boolean => key.type === "Resource" && key.kind === "KubernetesEndpointSlice";
  const found = await read(refs.values());
  return found.filter((update) => !isSlice(update) || services.has(serviceOfSlice(update.value as ServiceResource)));
}

/**
 * Returns the network sets that one end of a rule may select. Leaves out the namespaces that the selector excludes, so
 * that their large sets do not slow this replay.
 */
function setsOf(rule: Rule, end: "src" | "dst"): Ref[] {
  const selector = rule[`${end}_selector`] || rule[`!${end}_selector`];
  if (!selector) return [];
  const { mustBeAbsent, mustHaveOneOfValues } = parseSelector(selector).restrictions.get(NAMESPACE_LABEL) ?? {};
  const scopes = mustBeAbsent ? [""] : mustHaveOneOfValues;
  return scopes?.map((scope) => ["set", scope]) ?? [["set"]];
}

/** Returns the node that recorded a flow, and the ends that are nodes. */
export function nodesOf(flow: RecordedFlow): string[] {
  return [flow.node, ...peerNodesOf(flow)];
}

/** Returns the names of the ends that are nodes. */
export function peerNodesOf(flow: RecordedFlow): string[] {
  return endsOf(flow).flatMap(({ kind, name }) => (kind === "node" ? name : []));
}

function profilePath(name: string): string {
  return formatKey({ type: "Resource", kind: "Profile", namespace: "", name });
}

/** Returns the key paths of the profiles of the peers' namespaces and service accounts. */
export function profilesOf(peers: readonly FlowPeer[]): string[] {
  const names = peers.flatMap(({ namespace, serviceAccount = "" }) =>
    namespace === undefined
      ? []
      : [NAMESPACE_PROFILE_PREFIX + namespace, `${SERVICE_ACCOUNT_PROFILE_PREFIX}${namespace}.${serviceAccount}`],
  );
  return [...new Set(names)].map(profilePath);
}
