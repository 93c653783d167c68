/** Replays flows against the states before and after a write, which are built from only the keys that the flows need. */
import { replayChange, Replayer, type ReplayResult } from "@bulrush/analysis/replay";
import { isStaged } from "@bulrush/calc";
import { convertResources } from "@bulrush/convert";
import {
  formatKey,
  isObject,
  type Policy,
  type PolicyKind,
  type Resource,
  sameValue,
  stateInEffect,
  type Update,
} from "@bulrush/model";
import { endsOf, type FlowPeer, labelVariants, type RecordedFlow } from "@bulrush/proto/flows";
import { nodesOf, peerNodesOf, profilesOf, readAdviceState } from "./read-state.ts";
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
  const target = { namespace: metadata?.namespace, isStaged: kind.startsWith("Staged") };
  if (!target.isStaged)
    return effectiveWrite({ ...target, before: keysOf(old), after: converted.filter(isOwn) }, nowMs);

  const { stagedAction, ...spec } = isObject(next?.spec) ? next.spec : {};
  const enforced = keysOf(next && { ...next, spec }).map(asEnforced);
  const before = await read(enforced.map(({ path }) => path));
  const after = stagedAction === "Delete" ? [] : enforced;
  return effectiveWrite({ ...target, before, after }, nowMs);
}

/** Returns a write with the values that are in effect at `nowMs`, or undefined if it does not change them. */
function effectiveWrite(write: Write, nowMs: number): Write | undefined {
  const before = stateInEffect(write.before, nowMs);
  const after = stateInEffect(write.after, nowMs);
  const oldValues = before.map(({ value }) => value);
  const newValues = after.map(({ value }) => value);
  return sameValue(oldValues, newValues) ? undefined : { ...write, before, after };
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
  const isAffected = (flow: RecordedFlow): boolean => written.some((update) => mayAffect(update, flow, maySelect));
  // Only a cluster-scoped write can affect host endpoints.
  const hosts = namespace === undefined ? recorded.flatMap(nodesOf) : [];
  const protectedNodes = await nodesWithHostEndpoints(new Set(hosts), read);
  const protectedNodesOf = (flow: RecordedFlow): string[] => nodesOf(flow).filter((node) => protectedNodes.has(node));
  const affected = recorded.filter((flow) => protectedNodesOf(flow).length > 0 || labelVariants(flow).some(isAffected));

  const scopesOf = (flow: RecordedFlow): string[] => endsOf(flow).map((end) => namespace ?? end.namespace ?? "");
  // The scope "" holds the global policies, and does not count as a namespace.
  const allScopes = new Set(["", ...affected.flatMap(scopesOf)]);
  const scopes = new Set(allScopes.values().take(MAX_NAMESPACES + 1));
  const flows = affected.filter((flow) => scopesOf(flow).every((scope) => scopes.has(scope)));
  const isPartial = flows.length < affected.length;
  if (flows.length === 0) return { broken: [], unknown: [], isPartial };

  const nodes = [...new Set(flows.flatMap((flow) => [...protectedNodesOf(flow), ...peerNodesOf(flow)]))];
  const stored = await readAdviceState({ flows, scopes, nodes, written }, read, nowMs);
  const paths = new Set(written.map(({ path }) => path));
  const kept = stored.filter(({ path }) => !paths.has(path));
  // Staged policies are written one by one, but enforced together.
  const allStaged = write.isStaged ? stagedPoliciesIn(namespace, stored) : [];
  const otherStaged = allStaged.map(asEnforced).filter(({ path }) => !paths.has(path));
  const before = stateOf([...kept, ...write.before]);
  const after = stateOf([...kept, ...otherStaged, ...write.after]);
  return { ...replayChange(before, after, flows, namespace), isPartial };
}

/** Returns whether a written key may change a flow's verdict at a pod. A policy affects only the pods that it selects. */
function mayAffect({ key, value }: Update, flow: RecordedFlow, maySelect: Replayer["maySelect"]): boolean {
  const { selector = "all()", types = [] } = key.type === "Policy" ? (value as Policy) : {};
  return enforcingEnds(flow, types).some((peer) => peer.kind === "workload" && maySelect(selector, peer));
}

/** Returns the ends of a flow at which a policy with these types is evaluated. */
function enforcingEnds(flow: RecordedFlow, types: readonly string[]): FlowPeer[] {
  if (types.length !== 1) return endsOf(flow);
  return types[0]?.toLowerCase() === "egress" ? [flow.source] : [flow.destination];
}

async function nodesWithHostEndpoints(nodes: ReadonlySet<string>, read: ReadStored): Promise<Set<string>> {
  const hostEndpoints = await read(nodes.values().map((node): Ref => ["hostEndpoint", node]));
  return new Set(hostEndpoints.flatMap(({ key }) => (key.type === "HostEndpoint" ? key.hostname : [])));
}

/** Returns the staged policies of a namespace, or all of them for undefined. */
function stagedPoliciesIn(namespace: string | undefined, stored: readonly Update[]): Update[] {
  return stored.filter(({ key }) => {
    if (key.type !== "Policy" || !isStaged(key)) return false;
    return namespace === undefined || key.namespace === namespace;
  });
}

/** Returns the state that results from a list of updates. Of two updates of one key, the later one counts. */
function stateOf(updates: readonly Update[]): { readonly updates: readonly Update[] } {
  const byPath = new Map(updates.map((update) => [update.path, update]));
  return { updates: [...byPath.values()] };
}

function asEnforced(update: Update): Update {
  if (update.key.type !== "Policy") return update;
  const key = { ...update.key, kind: update.key.kind.replace(/^Staged/, "") as PolicyKind };
  return { ...update, key, path: formatKey(key) };
}
