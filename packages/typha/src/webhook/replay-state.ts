/** Builds the states before and after a write from only the keys that its flows need. Generators yield between small steps. */
import { ChangeReplay, Replayer } from "@bulrush/analysis/replay";
import { pushAll } from "@bulrush/base";
import { isStaged } from "@bulrush/calc";
import { convertResources } from "@bulrush/convert";
import {
  formatKey,
  type HostEndpoint,
  isObject,
  type Key,
  NAMESPACE_PROFILE_PREFIX,
  type NetworkSet,
  type Policy,
  type PolicyKind,
  type Resource,
  sameValue,
  SERVICE_ACCOUNT_PROFILE_PREFIX,
  serviceOfSlice,
  type ServiceResource,
  stateInEffect,
  type Update,
} from "@bulrush/model";
import type { FlowPeer, RecordedFlow } from "@bulrush/proto/flows";
import { isKubernetesPolicy } from "@bulrush/verdict";
import type { StoredIndex } from "./stored-index.ts";

/** A policy is compiled in one step, so a larger one is not replayed. */
const MAX_RULES = 1000;
/** No more namespaces are loaded beyond this many policies, so that a cluster-wide write gets a partial answer in time. */
const MAX_POLICIES = 200;
/** The number of keys and rules to load in one step. Ten networks of a set count as one. */
const STEP_SIZE = 50;

/** The keys of an object before and after a write. Those of a staged policy are the keys that enforcing it changes. */
export interface Write {
  readonly namespace: string | undefined;
  readonly isStaged: boolean;
  readonly before: readonly Update[];
  readonly after: readonly Update[];
}

/** Returns a write of a policy, network set or tier, or undefined if it can change no verdict. */
export function writeOf(
  old: Resource | undefined,
  next: Resource | undefined,
  index: StoredIndex,
  nowMs: number,
): Write | undefined {
  const { kind = "", metadata } = next ?? old ?? {};
  const [type] = /(?:Policy|NetworkSet|Tier)$/.exec(kind) ?? [];
  if (type === undefined) return undefined;
  // Conversion adds the built-in tiers.
  const isOwn = ({ key }: Update): boolean => key.type === type && (key.type !== "Tier" || key.name === metadata?.name);
  const keysOf = (resource: Resource | undefined): Update[] =>
    resource ? stateInEffect(convertResources([resource]).updates.filter(isOwn), nowMs) : [];
  const write = (before: Update[], after: Update[]): Write | undefined => {
    const [a, b] = [before, after].map((updates) => updates.map(({ value }) => value));
    return sameValue(a, b)
      ? undefined
      : { namespace: metadata?.namespace, isStaged: kind.startsWith("Staged"), before, after };
  };
  if (!kind.startsWith("Staged")) return write(keysOf(old), keysOf(next));
  const { stagedAction, ...spec } = isObject(next?.spec) ? next.spec : {};
  const keys = keysOf(next && { ...next, spec }).map(asEnforced);
  const replaced = keys.flatMap(({ key }) => index.get(key));
  return write(stateInEffect(replaced, nowMs), stagedAction === "Delete" ? [] : keys);
}

/**
 * Returns a replay of a write, the state after it, and the flows to run it on. `isPartial` is set if these omit some
 * that it may affect.
 *
 * @throws RangeError if a policy is too large.
 */
export function* prepareReplay(
  write: Write,
  recorded: readonly RecordedFlow[],
  index: StoredIndex,
  nowMs: number,
): Generator<
  void,
  {
    readonly replay: ChangeReplay;
    readonly flows: readonly RecordedFlow[];
    readonly isPartial: boolean;
    readonly after: Replayer;
  }
> {
  const { namespace } = write;
  const before = new Replayer({ updates: [] }, { namespace });
  yield;
  const after = new Replayer({ updates: [] }, { namespace });
  const written = [...write.before, ...write.after];
  const loaded = new Set(written.map(({ path }) => path));
  function* loadStored(updates: Iterable<Update>): Generator<void> {
    const missing = Iterator.from(updates).filter(({ path }) => !loaded.has(path) && loaded.add(path));
    yield* load(missing, [before, after]);
  }

  // A policy changes only the verdicts of the endpoints that it selects.
  const selectors = written.map(({ key, value }) => (key.type === "Policy" ? (value as Policy).selector : "all()"));
  const isAffected = (peer: FlowPeer): boolean =>
    peer.kind === "workload" && selectors.some((selector) => after.maySelect(selector, peer));
  const isHostAffected = (node: string): boolean =>
    namespace === undefined && index.updates("host", node).some(({ key }) => key.type === "HostEndpoint");
  const profiles = new Set(recorded.flatMap((flow) => [...profilesOf(flow.source), ...profilesOf(flow.destination)]));
  yield* loadStored(profiles.values().flatMap((name) => index.get(profileKey(name))));
  const flows: RecordedFlow[] = [];
  const [scopes, nodes] = [new Set([""]), new Set<string>()];
  const globals = stateInEffect([...index.updates("policy", "")], nowMs);
  const namespaced: Update[] = [];
  let isPartial = false;
  for (const flow of recorded) {
    yield;
    const ends = [flow.source, flow.destination];
    const newScopes = new Set(ends.map((end) => namespace ?? end.namespace ?? "")).difference(scopes);
    const isOverLimit = newScopes.size > 0 && namespaced.length > MAX_POLICIES;
    if (isOverLimit && isPartial) continue;
    const peerNodes = ends.flatMap(({ kind, name }) => (kind === "node" ? name : []));
    const hosts = [flow.node, ...peerNodes].filter(isHostAffected);
    if (hosts.length === 0 && !ends.some(isAffected)) continue;
    isPartial ||= isOverLimit;
    if (isOverLimit) continue;
    flows.push(flow);
    for (const scope of newScopes) {
      scopes.add(scope);
      pushAll(namespaced, stateInEffect([...index.updates("policy", scope)], nowMs));
    }
    for (const node of [...hosts, ...peerNodes]) nodes.add(node);
  }

  const policies = [...written.filter(({ key }) => key.type === "Policy"), ...globals, ...namespaced];
  yield* loadStored([...index.updates("tier", ""), ...index.updates("pool", ""), ...index.updates("host", "")]);
  yield* loadStored(policies);
  // Staged policies are written one by one, but enforced together.
  const staged = policies.filter(
    ({ key }) => key.type === "Policy" && isStaged(key) && key.namespace === (namespace ?? key.namespace),
  );
  const others = staged.map(asEnforced).filter(({ path }) => !written.some((each) => each.path === path));
  if (write.isStaged) yield* load(others, [after]);
  yield* load(write.before, [before]);
  yield* load(write.after, [after]);
  yield* loadStored(nodes.values().flatMap((node) => hostKeys(node, index)));
  for (const service of new Set(policies.flatMap(servicesOf))) yield* loadStored(serviceKeys(service, index));
  // The peers of Kubernetes policies are never network sets.
  if (policies.some(({ key }) => key.type === "Policy" && !isKubernetesPolicy(key.kind)))
    yield* loadStored(index.updates("set", ""));
  return { replay: new ChangeReplay(before, after, new Set([namespace ?? ""])), flows, isPartial, after };
}

function* load(updates: Iterable<Update>, states: readonly Replayer[]): Generator<void> {
  let [batch, size] = [[] as Update[], 0];
  function* flush(): Generator<void> {
    for (const state of states) yield state.add(batch);
    [batch, size] = [[], 0];
  }
  for (const update of Iterator.from(updates).flatMap(inParts)) {
    const rules = rulesOf(update).length;
    if (rules > MAX_RULES) throw new RangeError(`${update.path} has more than ${MAX_RULES} rules`);
    batch.push(update);
    size += 1 + rules + netsOf(update).length / 10;
    if (size >= STEP_SIZE) yield* flush();
  }
  if (batch.length > 0) yield* flush();
}

/** Splits a large network set into sets with the same labels, whose union rules match. */
function* inParts(update: Update): Generator<Update> {
  const [{ key, value }, nets, length] = [update, netsOf(update), 10 * STEP_SIZE];
  if (key.type !== "NetworkSet" || nets.length <= length) return yield update;
  for (let i = 0; i < nets.length; i += length) {
    const part = { ...key, name: `${key.name}#${i}` };
    yield {
      ...update,
      key: part,
      path: formatKey(part),
      value: { ...(value as NetworkSet), nets: nets.slice(i, i + length) },
    };
  }
}

function* hostKeys(node: string, index: StoredIndex): Generator<Update> {
  for (const update of index.updates("host", node)) {
    yield update;
    for (const name of update.key.type === "HostEndpoint" ? (update.value as HostEndpoint).profile_ids : [])
      yield* [...index.get(profileKey(name)), ...index.get({ type: "ProfileRules", name })];
  }
}

function serviceKeys(service: string, index: StoredIndex): Update[] {
  const [namespace = "", name = ""] = service.split("/");
  return [
    ...index.get({ type: "Resource", kind: "KubernetesService", namespace, name }),
    ...index.updates("slice", namespace).filter(({ value }) => serviceOfSlice(value as ServiceResource) === service),
  ];
}

function asEnforced(update: Update): Update {
  if (update.key.type !== "Policy") return update;
  const key = { ...update.key, kind: update.key.kind.replace(/^Staged/, "") as PolicyKind };
  return { ...update, key, path: formatKey(key) };
}

function profileKey(name: string): Key {
  return { type: "Resource", kind: "Profile", namespace: "", name };
}

function profilesOf({ namespace, serviceAccount = "" }: FlowPeer): string[] {
  if (namespace === undefined) return [];
  return [NAMESPACE_PROFILE_PREFIX + namespace, `${SERVICE_ACCOUNT_PROFILE_PREFIX}${namespace}.${serviceAccount}`];
}

function rulesOf({ key, value }: Update) {
  const { inbound_rules = [], outbound_rules = [] } = key.type === "Policy" ? (value as Policy) : {};
  return [...inbound_rules, ...outbound_rules];
}

function netsOf({ key, value }: Update): readonly string[] {
  return key.type === "NetworkSet" ? (value as NetworkSet).nets : [];
}

function servicesOf(policy: Update): string[] {
  return rulesOf(policy).flatMap((rule) =>
    (["src", "dst"] as const).flatMap((end) =>
      rule[`${end}_service`] ? `${rule[`${end}_service_ns`]}/${rule[`${end}_service`]}` : [],
    ),
  );
}
