import assert from "node:assert/strict";
import { join } from "node:path";
import { after, before, test } from "node:test";
import type { Resource } from "@bulrush/model";
import { runCli } from "@bulrush/ctl/testing";
import { Lab } from "../../harness/lab/lab.ts";
import { ADMIN_URL, WORK_DIR } from "../../harness/lab/layout.ts";
import { guardedResources } from "../../harness/lab/guarded-fixture.ts";
import { labTests } from "../../harness/lab/lab-test.ts";
import { writeManifest } from "../../harness/lab/write-manifest.ts";

const MANIFESTS = join(WORK_DIR, "manifests");
const WORLD = join(MANIFESTS, "world.json");
const POLICY = join(MANIFESTS, "policy.json");
const CALICO = "projectcalico.org/v3";
const TIER: Resource = { apiVersion: CALICO, kind: "Tier", metadata: { name: "security" }, spec: { order: 100 } };

/** Each rule has its own selector, which needs an IP set, or its own port, which adds only to the ruleset's cost. */
type Rule = { readonly peer: string } | { readonly port: number };
const rules = (count: number, rule: (i: number) => Rule): Rule[] => Array.from({ length: count }, (_, i) => rule(i));

/** Each `peer` of a Calico rule matches these addresses, so ten of them exceed the limit on repeated IP set members. */
const PEERS: Resource = {
  apiVersion: CALICO,
  kind: "NetworkSet",
  metadata: { name: "peers", namespace: "world" },
  spec: { nets: Array.from({ length: 12_000 }, (_, i) => `198.18.${i >> 8}.${i & 255}/32`) },
};

/** The calculation graph enforces the first limit, and the dataplane the second. Only Calico policies match NetworkSets. */
const LIMITS = [
  { name: "the last guard", kinds: /^NetworkPolicy/, excess: rules(10, (i) => ({ peer: `peer-${i}` })) },
  { name: "MaxRulesetCost", kinds: /./, excess: rules(300, (i) => ({ port: 1000 + 2 * i })) },
];

const kubernetesPolicy = (name: string, list: readonly Rule[]): Resource => ({
  apiVersion: "networking.k8s.io/v1",
  kind: "NetworkPolicy",
  metadata: { name, namespace: "world" },
  spec: {
    podSelector: { matchLabels: { role: "server" } },
    ingress: list.map((rule) =>
      "peer" in rule ? { from: [{ podSelector: { matchLabels: { role: rule.peer } } }] } : { ports: [rule] },
    ),
  },
});

const calicoPolicy = (name: string, list: readonly Rule[], tier = "default"): Resource => ({
  apiVersion: CALICO,
  kind: "NetworkPolicy",
  metadata: { name, namespace: "world" },
  spec: {
    tier,
    selector: "role == 'server'",
    ingress: list.map((rule) => ({
      action: "Allow",
      ...("peer" in rule
        ? { source: { selector: `role != '${rule.peer}'` } }
        : { protocol: "TCP", destination: { ports: [rule.port] } }),
    })),
  },
});

const POLICIES: Readonly<Record<string, (list: readonly Rule[]) => Resource>> = {
  "KubernetesNetworkPolicy world/wide": (list) => kubernetesPolicy("wide", list),
  "NetworkPolicy world/wide": (list) => calicoPolicy("wide", list),
  "NetworkPolicy world/security.wide": (list) => calicoPolicy("security.wide", list, "security"),
};

const wait = (file: string) => runCli(["wait", "-f", file, "--admin", ADMIN_URL, "--timeout", "0"]);

labTests(import.meta.filename, () => {
  let lab: Lab;
  before(async () => {
    writeManifest(WORLD, [...guardedResources(), TIER, PEERS]);
    const agentEnv = { FELIX_MAXRULESETCOST: "200" };
    lab = await Lab.start({ workDir: WORK_DIR, manifestDir: MANIFESTS, agentEnv });
    await lab.refresh();
  });
  after(() => lab.stop());

  /** Returns when Typha has every agent's ack. The node reports precede the acks, so `wait` needs no retry. */
  async function apply(policy: Resource): Promise<void> {
    writeManifest(POLICY, [policy]);
    await lab.refresh();
  }

  for (const { name: limit, kinds, excess } of LIMITS)
    for (const [name, policy] of Object.entries(POLICIES).filter(([id]) => kinds.test(id)))
      test(`bulrushctl wait fails while ${name} exceeds ${limit}`, { timeout: 300_000 }, async () => {
        await apply(policy(excess));
        const { code, err } = await wait(POLICY);
        assert.ok(err.includes(`error: PolicyFailedClosed: ${name} failed closed on node host-a`), err);
        assert.equal(code, 1);
        assert.partialDeepStrictEqual(await wait(WORLD), { code: 0, err: "" });

        await apply(policy(excess.slice(0, 1)));
        assert.partialDeepStrictEqual(await wait(POLICY), { code: 0, err: "" });
      });
});
