/** Checks the draft's text, and what the tools say about its rules. The scenario's packets show what it allows. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { runCli } from "@bulrush/ctl/testing";
import { waitFor } from "@bulrush/testkit";
import { progress } from "@bulrush/testkit/tools/cache";
import { parseAllDocuments } from "yaml";
import type { Cluster } from "../../harness/real-cluster/cluster.ts";
import { bulrushctl, kubectl } from "../mistakes/clients.ts";
import { CALLS, describeCall, ONE_WAY, withoutRun } from "./shop.ts";

/** The files in the control plane's directory. The guide names the first. */
export const DRAFT_FILE = "shop.yaml";
export const RECORD_FILE = "flows.json";
export const NETWORK_POLICY = "networkpolicies.networking.k8s.io";
/** The name of the chart's own policy. */
export const CHART_POLICY = "db";

const MAX_LINES = 500;
const MAX_WARNINGS = 5;
const STATUS_ANNOTATION = "bulrush.io/status";

interface Rule {
  readonly from?: readonly { readonly podSelector?: object }[];
  readonly to?: readonly { readonly podSelector?: object }[];
  readonly ports?: readonly { readonly port?: number }[];
}

export interface Policy {
  readonly apiVersion: string;
  readonly metadata: {
    readonly name: string;
    readonly labels?: Readonly<Record<string, string>>;
    readonly annotations?: Readonly<Record<string, string>>;
    readonly managedFields?: readonly object[];
  };
  readonly spec: { readonly ingress?: Rule[]; readonly egress?: Rule[] };
}

/** A policy without one of its rules. */
interface Removal {
  readonly name: string;
  readonly rule: Rule;
  readonly policy: Policy;
}

export function parsePolicies(text: string): Policy[] {
  return parseAllDocuments(text).flatMap((document) => (document.toJS() as Policy | null) ?? []);
}

/**
 * Reads the draft. Asserts that it is short enough to review, is labeled, leaves the chart's policy alone, and selects
 * by nothing that the next release changes.
 *
 * @param output What `suggest` printed.
 */
export function readDraft({ controlPlane }: Cluster, output: string): { policies: Policy[]; lines: number } {
  const text = readFileSync(join(controlPlane.directory, DRAFT_FILE), "utf8");
  // A peer in another namespace is written as a block, whose lines do not make the draft longer to review.
  const withoutPeerBlocks = text.replaceAll(/\n {8}- namespaceSelector: .*\n {10}podSelector: .*/g, "");
  const lines = withoutPeerBlocks.trimEnd().split("\n").length;
  assert.ok(lines <= MAX_LINES, `The draft has ${lines} lines`);
  // The record's age is stated apart, so that it displaces no warning about the draft.
  assert.match(output, /^warning: The flow record covers only /m);
  const warnings = output.match(/^warning: (?!The flow record covers only )/gm)?.length ?? 0;
  assert.ok(warnings <= MAX_WARNINGS, `suggest printed ${warnings} warnings`);
  const policies = parsePolicies(text);
  for (const { metadata, spec } of policies) {
    assert.equal(metadata.labels?.["app.kubernetes.io/created-by"], "bulrush-suggest", `${metadata.name} has no label`);
    assert.notEqual(metadata.name, CHART_POLICY, "The draft would replace the chart's policy");
    assert.doesNotMatch(JSON.stringify(spec), /version|chart|hash|controller-uid|migrate-\d|report-\d/);
  }
  return { policies, lines };
}

/** Asserts that another run of `suggest` has no policy to change. */
export async function expectNothingToDraft(cluster: Cluster): Promise<void> {
  const { stdout, stderr } = await bulrushctl(cluster, "suggest -n shop");
  progress(stderr);
  assert.deepEqual(parsePolicies(stdout), []);
}

/** Drafts again, and applies the result. It must be the one policy that has a host-network client, with its existing rules. */
export async function admitNewNode(cluster: Cluster): Promise<void> {
  const { stdout } = await bulrushctl(cluster, "suggest -n shop");
  progress(stdout);
  const changed = parsePolicies(stdout);
  assert.deepEqual(
    changed.map(({ metadata }) => metadata.name),
    ["catalog"],
  );
  const { spec } = await cluster.get<Policy>(`${NETWORK_POLICY}/catalog`, "--namespace=shop");
  assert.partialDeepStrictEqual(changed[0]?.spec, spec);
  await bulrushctl(cluster, "apply -f -", changed[0]);
  await bulrushctl(cluster, "wait -f -", changed[0]);
}

/** Returns the shop's policies with all their metadata, except for what the manager changes when it reports a status. */
export async function storedPolicies(cluster: Cluster): Promise<Policy[]> {
  const kinds = `${NETWORK_POLICY},networkpolicies.projectcalico.org`;
  const { items } = await cluster.get<{ items: Policy[] }>(kinds, "--namespace=shop", "--show-managed-fields");
  return items.map(({ metadata, ...rest }) => {
    const { [STATUS_ANNOTATION]: _status, ...annotations } = metadata.annotations ?? {};
    const managedFields = (metadata.managedFields ?? []).filter(
      (entry) => !JSON.stringify(entry).includes(STATUS_ANNOTATION),
    );
    return { ...rest, metadata: { ...metadata, annotations, managedFields, resourceVersion: undefined } };
  });
}

/** Returns a removal for each Kubernetes rule for pods. A rule for DNS may be there for a lookup that is yet to come. */
function removalsOf(policies: readonly Policy[]): Removal[] {
  const isForPods = ({ from, to, ports = [] }: Rule): boolean =>
    (from ?? to)?.every(({ podSelector }) => podSelector !== undefined) === true &&
    ports.every(({ port }) => port !== 53);
  return policies
    .filter(({ apiVersion }) => apiVersion === "networking.k8s.io/v1")
    .flatMap((policy) =>
      (["ingress", "egress"] as const).flatMap((direction) =>
        (policy.spec[direction] ?? []).map((rule, index, rules) => ({
          name: `${policy.metadata.name} spec.${direction}[${index}]`,
          rule,
          policy: { ...policy, spec: { ...policy.spec, [direction]: rules.toSpliced(index, 1) } },
        })),
      ),
    )
    .filter(({ rule }) => isForPods(rule));
}

/** Returns the recorded connections that `output` reports as broken, as `describeCall` writes them. */
function brokenIn(output: string): Set<string> {
  return new Set(
    [...output.matchAll(/(\S+) -> (\S+) +(TCP|UDP) (\d+).*last seen/g)].map(
      ([, from = "", to, protocol, port]) => `${withoutRun(from)} -> ${to} ${protocol?.toLowerCase()}/${port}`,
    ),
  );
}

/**
 * Runs a check of the webhook's warnings. The webhook gives up at its deadline. The full form requires it to be
 * in time, but the short form also runs on busy machines, so it asks again.
 */
async function checkWebhook(quick: boolean, check: () => Promise<void>): Promise<void> {
  const onRetry = (): void => progress("The webhook's answer was late or wrong; asking again");
  await (quick ? waitFor("the webhook's warnings", check, { timeoutMs: 30_000, intervalMs: 2000, onRetry }) : check());
}

/**
 * Asserts that neither `validate` nor the webhook warns about the draft. The draft must be in effect, because the webhook
 * judges one policy at a time, and a workload may need both a Kubernetes and a Calico policy.
 */
export async function expectNoWarnings(cluster: Cluster, quick: boolean): Promise<void> {
  await bulrushctl(cluster, `validate --warnings-as-errors -f ${DRAFT_FILE}`);
  await checkWebhook(quick, async () =>
    assert.equal((await kubectl(cluster, `replace --dry-run=server -f ${DRAFT_FILE}`)).stderr, ""),
  );
}

/**
 * Asserts that `diff --flows` finds calls of the table, and no others, that need each rule for pods. Without the rule for
 * the cache's client, the webhook and `diff --live` must name that one call. The draft must be in effect.
 *
 * @returns The number of rules.
 */
export async function expectBreakage(cluster: Cluster, policies: readonly Policy[], quick: boolean): Promise<number> {
  const removals = removalsOf(policies);
  progress(`Removing each of ${removals.length} rules`);
  const path = (file: string): string => join(cluster.controlPlane.directory, file);
  const offline = ["diff", "--recorded-only", "--against", path(DRAFT_FILE), "--flows", path(RECORD_FILE), "-f", "-"];
  const calls = new Set([...CALLS, ONE_WAY].map(describeCall));
  for (const { name, policy } of removals) {
    const { out, err } = await runCli(offline, JSON.stringify(policy));
    const broken = brokenIn(out + err);
    assert.ok(broken.size > 0 && broken.isSubsetOf(calls), `Without ${name}, diff --flows printed:\n${out}${err}`);
  }

  const { name, policy } =
    removals.find(({ rule }) => rule.from && rule.ports?.some(({ port }) => port === 6379)) ??
    assert.fail("The draft has no rule for the cache's client");
  const expectNamed = (reporter: string, output: string): void => {
    progress(`${reporter}, without ${name}:\n${output}`);
    assert.deepEqual([...brokenIn(output)], ["shop/cart -> shop/cache tcp/6379"]);
  };
  await checkWebhook(quick, async () =>
    expectNamed("The webhook", (await kubectl(cluster, "replace --dry-run=server -f -", policy)).stderr),
  );
  expectNamed("diff --live", (await bulrushctl(cluster, "diff --live --recorded-only -f -", policy, 1)).stdout);
  return removals.length;
}

/** Adds a rule that nothing uses, and asserts that `rules --unused` lists it. Only the database may have others. */
export async function expectUnusedRule(cluster: Cluster): Promise<void> {
  const value = { from: [{ podSelector: { matchLabels: { app: "cart" } } }], ports: [{ port: 6380 }] };
  const patch = JSON.stringify([{ op: "add", path: "/spec/ingress/0", value }]);
  await kubectl(cluster, `patch -n shop ${NETWORK_POLICY}/cache --type=json --patch=${patch}`);
  // The restart of every agent and the replaced node are real gaps, which weigh much in a record of a few minutes.
  const { stdout, stderr } = await bulrushctl(cluster, "rules --unused -n shop --min-coverage 75");
  progress(`${stdout}\n${stderr}`);
  // The chart's policy and the draft overlap at the database, where only the first rule that matches is used.
  const unused = stdout.split("\n").filter((line) => line.endsWith(" unused") && !/ shop\/db\b/.test(line));
  assert.match(unused.join("\n"), /^NetworkPolicy shop\/cache +ingress\[0\].* +unused$/);
}
