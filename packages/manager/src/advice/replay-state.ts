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
import { peerNodesOf, profilesOf, readState } from "./read-state.ts";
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
  const stored = await readState({ flows, scopes, nodes, written }, read, nowMs);
  const paths = new Set(written.map(({ path }) => path));
  const kept = stored.filter(({ path }) => !paths.has(path));
  // Staged policies are written one by one, but enforced together.
  const staged = stored
    .filter(({ key }) => write.isStaged && key.type === "Policy" && isStaged(key))
    .filter(({ key }) => key.type === "Policy" && key.namespace === (namespace ?? key.namespace))
    .map(asEnforced)
    .filter(({ path }) => !paths.has(path));
  const before = stateOf([...kept, ...write.before]);
  const after = stateOf([...kept, ...staged, ...write.after]);
  return { ...replayChange(before, after, flows, namespace), isPartial };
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
