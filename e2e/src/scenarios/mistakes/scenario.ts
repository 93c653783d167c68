/**
 * Checks admission, policy status and `--confirm-within` on three nodes. Status and the revert must take at most 2 s.
 * `--quick` only prints the times.
 */
import assert from "node:assert/strict";
import { waitFor } from "@bulrush/testkit";
import { progress } from "@bulrush/testkit/tools/cache";
import type { Cluster } from "../../harness/real-cluster/cluster.ts";
import { CLUSTER_WAIT } from "../../harness/real-cluster/deadline.ts";
import { addNodes, install, skipWithoutRoot, waitForRollout } from "../../harness/real-cluster/install.ts";
import { withCluster } from "../../harness/real-cluster/with-cluster.ts";
import { isolate } from "../../harness/real-cluster/workloads.ts";
import { calico } from "../../harness/resources.ts";
import type { Scenario } from "../scenario.ts";
import { bulrushctl, describe, GLOBAL_POLICY, kubectl } from "./clients.ts";
import { deleteLockout, revertLockout } from "./lockout.ts";

/** The limit on the time until status appears, and on the time from a deadline until the change has ended. */
const MAX_DELAY_MS = 2000;
/** The default budget of a namespace. */
const RULE_BUDGET = 24_000;
const ENFORCED = /Enforced on 3 of 3 nodes/;
const ALLOW_DB = { ingress: [{ action: "Allow", protocol: "TCP", destination: { ports: [5432] } }] };

const globalPolicy = (name: string, fields: object): object =>
  calico("GlobalNetworkPolicy", name, { ...fields, ...ALLOW_DB });
const MISSPELLED = globalPolicy("db", { selecter: "app == 'db'" });
const BAD_SELECTOR = globalPolicy("db", { selector: "app = 'db'" });

/** Returns the number of writes that were refused or warned about. */
async function expectRefusalsAndWarnings(cluster: Cluster): Promise<number> {
  // With any field, so many rules would exceed the limit on one object before the budget.
  const manyRules = (count: number): object => isolate("db", { ingress: Array.from({ length: count }, () => ({})) });
  const unreachable = calico("GlobalNetworkPolicy", "db", {
    selector: "app == 'db'",
    ingress: [{ action: "Deny" }, ...ALLOW_DB.ingress],
  });
  const hidden = {
    ...isolate("db"),
    metadata: {
      name: "db",
      annotations: {
        "bulrush.io/confirm-by": "2100-01-01T00:00:00Z",
        "bulrush.io/previous-spec": '{"podSelector":{}}',
      },
    },
  };
  const cases: readonly [args: string, manifest: object, exitCode: number, printed: RegExp][] = [
    ["apply --validate=false", MISSPELLED, 1, /spec\.selecter/],
    ["apply", BAD_SELECTOR, 1, /spec\.selector/],
    ["apply --dry-run=server", BAD_SELECTOR, 1, /spec\.selector/],
    ["create", manyRules(RULE_BUDGET + 1), 1, /budget/],
    ["apply", hidden, 1, /previous-spec/],
    ["create --dry-run=server", manyRules(RULE_BUDGET * 0.9), 0, /^Warning: .*budget/m],
    ["apply --dry-run=server", unreachable, 0, /^Warning: .*spec\.ingress\[1\]/m],
  ];
  for (const [args, manifest, exitCode, printed] of cases) {
    const { stderr } = await kubectl(cluster, `${args} -f -`, manifest, exitCode);
    progress(`kubectl ${args}: ${stderr.slice(0, 400)}`);
    assert.match(stderr, printed);
  }
  assert.equal(await cluster.kubectl("get", `${GLOBAL_POLICY},networkpolicies.networking.k8s.io`, "--output=name"), "");
  return cases.length;
}

/** Returns the longest time from a write until `kubectl describe` showed that it is enforced, in milliseconds. */
async function measureStatus(cluster: Cluster): Promise<number> {
  const clusterPolicy = {
    apiVersion: "policy.networking.k8s.io/v1alpha2",
    kind: "ClusterNetworkPolicy",
    metadata: { name: "web" },
    spec: { tier: "Baseline", priority: 1, subject: { namespaces: { matchLabels: { team: "web" } } } },
  };
  const policies = {
    "networkpolicies.networking.k8s.io/web": isolate("web"),
    [`${GLOBAL_POLICY}/web`]: globalPolicy("web", { selector: "app == 'web'" }),
    "clusternetworkpolicies/web": clusterPolicy,
  };
  const delays = [];
  for (const [object, manifest] of Object.entries(policies)) {
    await kubectl(cluster, "apply -f -", manifest);
    const startMs = performance.now();
    const isShown = async (): Promise<void> => assert.match(await describe(cluster, object), ENFORCED);
    await waitFor(`the status of ${object}`, isShown, { ...CLUSTER_WAIT, intervalMs: 100 });
    delays.push(Math.round(performance.now() - startMs));
  }
  progress(`Status appeared after ${delays.join(", ")} ms`);
  return Math.max(...delays);
}

/** Changes a Kubernetes NetworkPolicy with a deadline, and confirms the change. */
async function confirmChange(cluster: Cluster): Promise<void> {
  const [object, changed] = [
    "networkpolicies.networking.k8s.io/web",
    isolate("web", { ingress: [{ ports: [{ port: 80 }] }] }),
  ];
  await bulrushctl(cluster, "apply -f - --confirm-within 10m", changed);
  assert.match((await bulrushctl(cluster, "wait -f -", changed)).stderr, /ChangePending/);
  await waitFor(
    "the pending change's status",
    async () => assert.match(await describe(cluster, object), /unless confirmed/),
    CLUSTER_WAIT,
  );
  assert.match((await bulrushctl(cluster, "confirm")).stdout, /web confirmed/);
  assert.doesNotMatch(await cluster.kubectl("get", object, "--output=yaml"), /confirm-by|previous-spec/);
}

async function writeWithoutTypha(cluster: Cluster): Promise<void> {
  const scale = (replicas: string): Promise<string> =>
    cluster.kubectl("scale", "--namespace=kube-system", "deployment/calico-typha", `--replicas=${replicas}`);
  progress("Stopping every Typha");
  await scale("0");
  await cluster.wait("delete", "pods", "--namespace=kube-system", "--selector=k8s-app=calico-typha");
  await kubectl(cluster, "apply -f -", isolate("cache"));
  await kubectl(cluster, `delete ${GLOBAL_POLICY}/web`);
  assert.match((await kubectl(cluster, "apply --validate=false -f -", MISSPELLED, 1)).stderr, /spec\.selecter/);
  const unvalidated = await kubectl(cluster, "apply -f -", BAD_SELECTOR, 1);
  assert.match(unvalidated.stderr, /failed calling webhook "require-validation\.bulrush\.io"/);
  // Only the webhook can refuse this policy. Its selector is limited to a namespace without pods.
  await kubectl(cluster, "apply -f -", calico("NetworkPolicy", "db", { selector: "app = 'db'", ...ALLOW_DB }));
  await scale("1");
  await waitForRollout(cluster);
  const isShown = async (): Promise<void> => {
    assert.match(await describe(cluster, "networkpolicies.networking.k8s.io/cache"), ENFORCED);
    assert.match(await describe(cluster, "networkpolicies.projectcalico.org/db"), /Warning.*spec\.selector/);
  };
  await waitFor("the status of the policies that were written without Typha", isShown, CLUSTER_WAIT);
  await kubectl(cluster, "delete networkpolicies.projectcalico.org/db");
}

/** Needs Bulrush on three nodes, and no policies. Leaves policies, HostEndpoints and a FelixConfiguration behind. */
export async function makeMistakes(cluster: Cluster): Promise<Record<"answers" | "statusMs" | "revertMs", number>> {
  const answers = await expectRefusalsAndWarnings(cluster);
  const statusMs = await measureStatus(cluster);
  await confirmChange(cluster);
  const revertMs = await revertLockout(cluster);
  await writeWithoutTypha(cluster);
  await deleteLockout(cluster);
  return { answers, statusMs, revertMs };
}

export const mistakes: Scenario = {
  name: "mistakes",
  summary: "On a real cluster, kubectl shows refusals, warnings and status, and an unconfirmed deny-all reverts itself",
  outsideLab: true,
  skip: skipWithoutRoot,
  run: ({ quick, network = "bulrush" }) =>
    withCluster(async (cluster) => {
      await addNodes(cluster, network, 3);
      await install(cluster, network);
      const { answers, statusMs, revertMs } = await makeMistakes(cluster);
      // The short form also runs on busy machines, so it only prints the times.
      for (const [name, ms] of quick ? [] : Object.entries({ statusMs, revertMs }))
        assert.ok(ms <= MAX_DELAY_MS, `${name} is ${ms}, above the limit of ${MAX_DELAY_MS}`);
      return { answers, statusMs, revertMs };
    }),
};
