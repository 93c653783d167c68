/** Checks the drafted policies rule by rule against the tables. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { runCli } from "@bulrush/ctl/testing";
import { waitFor } from "@bulrush/testkit";
import { parseAllDocuments } from "yaml";
import { progress } from "../../harness/real-cluster/cache.ts";
import type { Cluster } from "../../harness/real-cluster/cluster.ts";
import { bulrushctl, kubectl } from "../mistakes/clients.ts";
import {
  type Call,
  CONNECTIONS,
  describeCall,
  DNS,
  EXTERNAL,
  HOST_NETWORK,
  isInShop,
  workloadOf,
  WORKLOADS,
} from "./shop.ts";

/** The files in the control plane's directory. The guide names the first. */
export const DRAFT_FILE = "shop.yaml";
export const RECORD_FILE = "flows.json";

/** The webhook names this many connections. */
const MAX_WARNINGS = 5;
const NODE_SUBNETS = ["192.168.77.0/24", "fd00:77::/64"];

interface Selector {
  readonly matchLabels?: Readonly<Record<string, string>>;
  readonly matchExpressions?: readonly { readonly key: string; readonly values: readonly string[] }[];
}

interface Peer {
  readonly podSelector?: Selector;
  readonly namespaceSelector?: Selector;
  readonly ipBlock?: { readonly cidr: string };
}

interface Rule {
  readonly from?: readonly Peer[];
  readonly to?: readonly Peer[];
  readonly ports: readonly { readonly protocol: string; readonly port: number }[];
}

interface Policy {
  readonly metadata: { readonly name: string };
  readonly spec: { readonly podSelector: Selector; readonly ingress?: Rule[]; readonly egress?: Rule[] };
}

/** A policy without one of its rules, and the calls that need that rule. */
interface Removal {
  readonly name: string;
  readonly policy: Policy;
  readonly calls: readonly Call[];
}

/** Reads the draft, and asserts that each workload has one policy, with the workload's own selector. */
export function readDraft({ controlPlane }: Cluster): Policy[] {
  const text = readFileSync(join(controlPlane.directory, DRAFT_FILE), "utf8");
  const policies = parseAllDocuments(text).map((document) => document.toJS() as Policy);
  assert.deepEqual(
    new Set(
      policies
        .filter(({ metadata }) => !metadata.name.startsWith("shared"))
        .map(({ metadata, spec }) => [`shop/${metadata.name}`, spec.podSelector]),
    ),
    new Set(WORKLOADS.filter(({ id }) => isInShop(id)).map(({ id, labels }) => [id, { matchLabels: labels }])),
  );
  return policies;
}

/** Returns the name that a rule's peer has in the tables. */
function idOf({ podSelector, namespaceSelector, ipBlock }: Peer): string | undefined {
  if (ipBlock !== undefined) {
    if (NODE_SUBNETS.includes(ipBlock.cidr)) return HOST_NETWORK;
    const address = /^(.*)\/(?:32|128)$/.exec(ipBlock.cidr)?.[1] ?? assert.fail(`${ipBlock.cidr} is not one host`);
    return Object.keys(EXTERNAL).find((host) => EXTERNAL[host]?.includes(address)) ?? HOST_NETWORK;
  }
  const namespace = namespaceSelector?.matchLabels?.["kubernetes.io/metadata.name"] ?? "shop";
  return [...WORKLOADS, DNS].find(
    ({ id, labels }) => id.startsWith(`${namespace}/`) && isDeepStrictEqual(podSelector, { matchLabels: labels }),
  )?.id;
}

function selectedBy({ matchLabels = {}, matchExpressions = [] }: Selector): string[] {
  const terms = [...Object.entries(matchLabels).map(([key, value]) => ({ key, values: [value] })), ...matchExpressions];
  return WORKLOADS.filter(
    ({ id, labels }) => isInShop(id) && terms.every(({ key, values }) => values.includes(labels[key] ?? "")),
  ).map(({ id }) => id);
}

/** Returns the calls that a rule allows, and asserts that it allows nothing else but DNS over TCP. */
function callsOf(workload: string, { from, to, ports }: Rule): Call[] {
  if (from === undefined && to === undefined) {
    const {
      nodePort,
      ports: [port],
    } = workloadOf(workload);
    assert.ok(nodePort, `A rule of ${workload} has no peers`);
    assert.deepEqual(ports, [{ protocol: "TCP", port }]);
    return CONNECTIONS.filter((call) => call.to === workload && call.port === port);
  }
  const peers = new Set((from ?? to)?.map(idOf));
  return [...peers].flatMap((peer) =>
    ports.flatMap(({ protocol, port }) => {
      if (peer === DNS.id && protocol === "TCP" && port === 53) return [];
      const text = `${(from ? [peer, workload] : [workload, peer]).join(" -> ")} ${protocol.toLowerCase()}/${port}`;
      return CONNECTIONS.find((call) => describeCall(call) === text) ?? assert.fail(`The draft allows ${text}`);
    }),
  );
}

/** Returns a removal for each rule. Throws if a rule allows a call that the application does not make. */
export function removalsOf(policies: readonly Policy[]): Removal[] {
  return policies.flatMap((policy) =>
    (["ingress", "egress"] as const).flatMap((direction) =>
      (policy.spec[direction] ?? []).map((rule, index, rules) => ({
        name: `${policy.metadata.name} spec.${direction}[${index}]`,
        policy: { ...policy, spec: { ...policy.spec, [direction]: rules.toSpliced(index, 1) } },
        calls: selectedBy(policy.spec.podSelector).flatMap((id) => callsOf(id, rule)),
      })),
    ),
  );
}

/** Asserts that `output` reports exactly the calls of the removal as recorded connections that break, or `limit` of them. */
function expectNamed({ name, calls }: Removal, reporter: string, output: string, limit = Infinity): void {
  const idOfName = (text = ""): string =>
    text.startsWith("node:")
      ? HOST_NETWORK
      : (Object.keys(EXTERNAL).find((host) => EXTERNAL[host]?.includes(text)) ?? text);
  const named = [...output.matchAll(/(\S+) -> (\S+) +(TCP|UDP) (\d+).*last seen/g)].map(
    ([, from, to, protocol, port]) => `${idOfName(from)} -> ${idOfName(to)} ${protocol?.toLowerCase()}/${port}`,
  );
  const expected = new Set(calls.map(describeCall));
  const message = `Without ${name}, ${reporter} must name ${[...expected].join()}:\n${output}`;
  if (expected.size <= limit) assert.deepEqual(new Set(named), expected, message);
  else assert.ok(named.length === limit && new Set(named).isSubsetOf(expected), message);
}

/**
 * Runs a check of the webhook's warnings. The webhook gives up at its deadline. The full form requires it to be
 * in time, but the short form also runs on busy machines, so it asks again.
 */
async function checkWebhook(quick: boolean, check: () => Promise<void>): Promise<void> {
  const onRetry = (): void => progress("The webhook's answer was late or wrong; asking again");
  await (quick ? waitFor("the webhook's warnings", check, { timeoutMs: 30_000, intervalMs: 2000, onRetry }) : check());
}

/** Asserts that neither `validate` nor the webhook warns about the draft. */
export async function expectNoWarnings(cluster: Cluster, quick: boolean): Promise<void> {
  await bulrushctl(cluster, `validate --warnings-as-errors -f ${DRAFT_FILE}`);
  await checkWebhook(quick, async () =>
    assert.equal((await kubectl(cluster, `apply --dry-run=server -f ${DRAFT_FILE}`)).stderr, ""),
  );
}

/**
 * Asserts that the webhook and `diff --flows` name the connections that each removal breaks. `diff --live`, which takes
 * longer, gets only the first removal if `quick`. The draft must be in effect.
 */
export async function expectBreakage(cluster: Cluster, removals: readonly Removal[], quick: boolean): Promise<void> {
  progress(`Removing each of ${removals.length} rules`);
  const path = (file: string): string => join(cluster.controlPlane.directory, file);
  const offline = ["diff", "--recorded-only", "--against", path(DRAFT_FILE), "--flows", path(RECORD_FILE), "-f", "-"];
  for (const [index, removal] of removals.entries()) {
    const { out, err } = await runCli(offline, JSON.stringify(removal.policy));
    expectNamed(removal, "diff --flows", out + err);
    await checkWebhook(quick, async () => {
      const { stderr } = await kubectl(cluster, "replace --dry-run=server -f -", removal.policy);
      expectNamed(removal, "the webhook", stderr, MAX_WARNINGS);
      if (index === 0) progress(`kubectl, without ${removal.name}:\n${stderr}`);
    });
    if (quick && index > 0) continue;
    const { stdout } = await bulrushctl(cluster, "diff --live --recorded-only -f -", removal.policy, 1);
    expectNamed(removal, "diff --live", stdout);
    if (index === 0) progress(`diff --live, without ${removal.name}:\n${stdout}`);
  }
}

/** Adds a rule that nothing uses, and asserts that `rules --unused` lists it and no other. */
export async function expectUnusedRule(cluster: Cluster): Promise<void> {
  const value = { from: [{ podSelector: { matchLabels: { app: "admin" } } }], ports: [{ port: 6380 }] };
  const patch = JSON.stringify([{ op: "add", path: "/spec/ingress/0", value }]);
  await kubectl(cluster, `patch -n shop networkpolicies.networking.k8s.io/cache --type=json --patch=${patch}`);
  const { stdout, stderr } = await bulrushctl(cluster, "rules --unused -n shop");
  progress(`${stdout}\n${stderr}`);
  assert.match(stdout, /^POLICY.*\nNetworkPolicy shop\/cache +spec\.ingress\[0\].* +unused +-$/);
}
