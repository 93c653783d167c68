/** Replays flows against the states before and after a write, which are built from only the keys that the flows need. */
import { replayChange, Replayer, type ReplayResult } from "@bulrush/analysis/replay";
import { isStaged } from "@bulrush/calc";
import { convertResources } from "@bulrush/convert";
import {
  formatKey,
  type HostEndpoint,
  isObject,
  NAMESPACE_LABEL,
  NAMESPACE_PROFILE_PREFIX,
  type Policy,
  type PolicyKind,
  type Resource,
  type Rule,
  sameValue,
  SERVICE_ACCOUNT_PROFILE_PREFIX,
  serviceOfSlice,
  type ServiceResource,
  stateInEffect,
  type Update,
} from "@bulrush/model";
import { endsOf, type FlowPeer, labelVariants, type RecordedFlow } from "@bulrush/proto/flows";
import { parseSelector } from "@bulrush/selector";
import { isKubernetesPolicy } from "@bulrush/verdict";
import type { ReadStored, Ref } from "./stored-index.ts";

/** A cluster-scoped write is replayed for this many namespaces, so that a large cluster gets a partial answer in time. */
const MAX_NAMESPACES = 200;

/** The keys of an object before and after a write. Those of a staged policy are the keys that enforcing it changes. */
export interface Write {
  readonly namespace: string | undefined;
  readonly isStaged: boolean;
  readonly before: readonly Update[];
  readonly after: readonly Update[];
}

/**
 * Returns a write of a policy, network set or tier, or undefined if it can change no verdict.
 *
 * @param converted `next` in v1 form.
 */
export async function writeOf(
  old: Resource | undefined,
  next: Resource | undefined,
  converted: readonly Update[],
  read: ReadStored,
  nowMs: number,
): Promise<Write | undefined> {
  const { kind = "", metadata } = next ?? old ?? {};
  const [type] = /(?:Policy|NetworkSet|Tier)$/.exec(kind) ?? [];
  if (type === undefined) return undefined;
  // Conversion adds the built-in tiers.
  const isOwn = ({ key }: Update): boolean => key.type === type && (key.type !== "Tier" || key.name === metadata?.name);
  const keysOf = (resource: Resource | undefined): readonly Update[] =>
    resource ? convertResources([resource]).updates.filter(isOwn) : [];
  const write = (...versions: (readonly Update[])[]): Write | undefined => {
    const [before = [], after = []] = versions.map((updates) => stateInEffect(updates, nowMs));
    const [a, b] = [before, after].map((updates) => updates.map(({ value }) => value));
    return sameValue(a, b)
      ? undefined
      : { namespace: metadata?.namespace, isStaged: kind.startsWith("Staged"), before, after };
  };
  if (!kind.startsWith("Staged")) return write(keysOf(old), converted.filter(isOwn));
  const { stagedAction, ...spec } = isObject(next?.spec) ? next.spec : {};
  const keys = keysOf(next && { ...next, spec }).map(asEnforced);
  return write(await read(keys.map(({ path }) => path)), stagedAction === "Delete" ? [] : keys);
}

/** Returns the selectors of a namespaced policy before and after a write. It can affect only the pods that they match. */
export function selectorsOf({ namespace, before, after }: Write): string[] | undefined {
  const written = [...before, ...after];
  if (namespace === undefined || written.some(({ key }) => key.type !== "Policy")) return undefined;
  return written.map(({ value }) => (value as Policy).selector);
}

/** Returns a test that is false if a selector certainly does not match one of these recorded peers. */
export async function selectorTest(peers: readonly FlowPeer[], read: ReadStored): Promise<Replayer["maySelect"]> {
  const replayer = new Replayer({ updates: await read(profilesOf(peers)) });
  return (selector, peer) => replayer.maySelect(selector, peer);
}

/** Replays the flows that a write may affect. `isPartial` is set if some of them were left out. */
export async function replayWrite(
  write: Write,
  recorded: readonly RecordedFlow[],
  read: ReadStored,
  nowMs: number,
): Promise<Pick<ReplayResult, "broken" | "unknown"> & { readonly isPartial: boolean }> {
  const { namespace } = write;
  const written = [...write.before, ...write.after];
  const maySelect = await selectorTest(recorded.flatMap(endsOf), read);
  // A policy changes only the verdicts of the endpoints that it selects, in the directions of its types.
  const isAffected = (flow: RecordedFlow): boolean =>
    written.some(({ key, value }) => {
      const { selector = "all()", types = [] } = key.type === "Policy" ? (value as Policy) : {};
      const ends =
        types.length === 1 ? [types[0]?.toLowerCase() === "egress" ? flow.source : flow.destination] : endsOf(flow);
      return ends.some((peer) => peer.kind === "workload" && maySelect(selector, peer));
    });
  const hosts = new Set(namespace === undefined ? recorded.flatMap((flow) => [flow.node, ...peerNodesOf(flow)]) : []);
  const hostEndpoints = await read(hosts.values().map((node): Ref => ["hostEndpoint", node]));
  const guarded = new Set(hostEndpoints.flatMap(({ key }) => (key.type === "HostEndpoint" ? key.hostname : [])));
  const guardsOf = (flow: RecordedFlow): string[] => [flow.node, ...peerNodesOf(flow)].filter((n) => guarded.has(n));
  const affected = recorded.filter((flow) => guardsOf(flow).length > 0 || labelVariants(flow).some(isAffected));

  const scopesOf = (flow: RecordedFlow): string[] => endsOf(flow).map((end) => namespace ?? end.namespace ?? "");
  const scopes = new Set(new Set(["", ...affected.flatMap(scopesOf)]).values().take(MAX_NAMESPACES + 1));
  const flows = affected.filter((flow) => scopesOf(flow).every((scope) => scopes.has(scope)));
  const isPartial = flows.length < affected.length;
  if (flows.length === 0) return { broken: [], unknown: [], isPartial };

  const nodes = [...new Set(flows.flatMap((flow) => [...guardsOf(flow), ...peerNodesOf(flow)]))];
  const policies = stateInEffect(await read(scopes.values().map((scope): Ref => ["policy", scope])), nowMs);
  const others = await read([
    ["tier"],
    ["pool"],
    ...profilesOf(flows.flatMap(endsOf)),
    ...["", ...nodes].flatMap((node): Ref[] => [
      ["host", node],
      ["hostEndpoint", node],
    ]),
  ]);
  const stored = [...others, ...policies, ...(await readReferenced([...written, ...policies, ...others], read))];
  const paths = new Set(written.map(({ path }) => path));
  const kept = stored.filter(({ path }) => !paths.has(path));
  // Staged policies are written one by one, but enforced together.
  const staged = policies
    .filter(({ key }) => write.isStaged && key.type === "Policy" && isStaged(key))
    .filter(({ key }) => key.type === "Policy" && key.namespace === (namespace ?? key.namespace))
    .map(asEnforced)
    .filter(({ path }) => !paths.has(path));
  const [before, after] = [stateOf([...kept, ...write.before]), stateOf([...kept, ...staged, ...write.after])];
  return { ...replayChange(before, after, flows, namespace), isPartial };
}

/** Reads the Services, network sets and profiles that policies and host endpoints may refer to. */
async function readReferenced(updates: readonly Update[], read: ReadStored): Promise<Update[]> {
  const refs = new Map<string, Ref>();
  const add = (ref: Ref): unknown => refs.set(JSON.stringify(ref), ref);
  const services = new Set<string | undefined>();
  for (const { key, value } of updates) {
    for (const name of key.type === "HostEndpoint" ? (value as HostEndpoint).profile_ids : [])
      [profilePath(name), formatKey({ type: "ProfileRules", name })].forEach(add);
    if (key.type !== "Policy") continue;
    for (const rule of [...(value as Policy).inbound_rules, ...(value as Policy).outbound_rules])
      for (const end of ["src", "dst"] as const) {
        // The peers of Kubernetes policies are never network sets.
        if (!isKubernetesPolicy(key.kind)) setsOf(rule, end).forEach(add);
        const [name, namespace = ""] = [rule[`${end}_service`], rule[`${end}_service_ns`]];
        if (!name) continue;
        services.add(`${namespace}/${name}`);
        add(formatKey({ type: "Resource", kind: "KubernetesService", namespace, name }));
        add(["slice", namespace]);
      }
  }
  const isSlice = ({ key }: Update): boolean => key.type === "Resource" && key.kind === "KubernetesEndpointSlice";
  const found = await read(refs.values());
  return found.filter((update) => !isSlice(update) || services.has(serviceOfSlice(update.value as ServiceResource)));
}

/** Leaves out the namespaces that a selector excludes, so that their large sets do not slow this replay. */
function setsOf(rule: Rule, end: "src" | "dst"): Ref[] {
  const selector = rule[`${end}_selector`] || rule[`!${end}_selector`];
  if (!selector) return [];
  const { mustBeAbsent, mustHaveOneOfValues } = parseSelector(selector).restrictions.get(NAMESPACE_LABEL) ?? {};
  const scopes = mustBeAbsent ? [""] : mustHaveOneOfValues;
  return scopes?.map((scope) => ["set", scope]) ?? [["set"]];
}

/** Of two updates of one key, the later one counts. */
function stateOf(updates: readonly Update[]): { readonly updates: readonly Update[] } {
  return { updates: [...new Map(updates.map((update) => [update.path, update])).values()] };
}

function asEnforced(update: Update): Update {
  if (update.key.type !== "Policy") return update;
  const key = { ...update.key, kind: update.key.kind.replace(/^Staged/, "") as PolicyKind };
  return { ...update, key, path: formatKey(key) };
}

function peerNodesOf(flow: RecordedFlow): string[] {
  return endsOf(flow).flatMap(({ kind, name }) => (kind === "node" ? name : []));
}

function profilePath(name: string): string {
  return formatKey({ type: "Resource", kind: "Profile", namespace: "", name });
}

function profilesOf(peers: readonly FlowPeer[]): string[] {
  const names = peers.flatMap(({ namespace, serviceAccount = "" }) =>
    namespace === undefined
      ? []
      : [NAMESPACE_PROFILE_PREFIX + namespace, `${SERVICE_ACCOUNT_PROFILE_PREFIX}${namespace}.${serviceAccount}`],
  );
  return [...new Set(names)].map(profilePath);
}
