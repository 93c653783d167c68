/** Grows a cluster from 2 to 600 Nodes and back. Only Typha writes the scale, with the permissions of the chart. */
import assert from "node:assert/strict";
import { find, render } from "../../tests/deploy/chart.ts";
import type { ScenarioFigures, ScenarioOptions } from "../scenario.ts";
import { type LimitsFixture, NAMESPACE } from "./fixture.ts";

const SETTINGS = { TYPHA_SCALEDEPLOYMENT: "calico-typha" };

/** The replicas are those of the sizing guide, and the limit is 1 + floor(1.2 * nodes / (replicas - 1)). */
const SIZES = [
  { nodes: 2, replicas: 2, limit: 3 },
  { nodes: 60, replicas: 3, limit: 37 },
  { nodes: 600, replicas: 5, limit: 181 },
  { nodes: 60, replicas: 3, limit: 37, minMinutes: 9 },
  { nodes: 2, replicas: 2, limit: 3 },
];

/** Needs a fixture without replicas or clients. Each Node has a client, in the quick form only the first 100. */
export async function checkGrowth(fixture: LimitsFixture, options: ScenarioOptions): Promise<ScenarioFigures> {
  const { kube, clock } = fixture;
  const objects = await render([`--namespace=${NAMESPACE}`]);
  for (const kind of ["ServiceAccount", "Role", "RoleBinding"])
    await kube.admin.create(find(objects, kind, "bulrush-typha"));
  // The scenario's Helm release has installed the ClusterRole.
  await kube.admin.create({ ...find(objects, "ClusterRoleBinding", "bulrush-typha"), metadata: { name: "growth" } });
  const deployment = await kube.admin.create(find(objects, "Deployment", "calico-typha"));
  const kubeconfig = kube.kubeconfigFor("growth", await kube.admin.createToken(NAMESPACE, "bulrush-typha"));
  const scales: number[] = [];

  /** Starts and stops replicas as the Deployment's controller and the kubelets would. Returns the scale. */
  async function followScale(): Promise<number> {
    const { replicas } = (await kube.admin.get(deployment))["spec"] as { replicas: number };
    if (replicas !== scales.at(-1)) scales.push(replicas);
    while (fixture.typhas < replicas) await fixture.startTypha(SETTINGS, kubeconfig);
    while (fixture.typhas > replicas) await fixture.stopTypha();
    return replicas;
  }

  for (const { nodes, replicas, limit, minMinutes = 0 } of SIZES) {
    const clients = options.quick ? Math.min(nodes, 100) : nodes;
    await fixture.setNodes(nodes);
    await followScale();
    await fixture.setClients(clients);
    const startMs = clock.monotonicMs();
    const minutes = (): number => (clock.monotonicMs() - startMs) / 60_000;
    while ((await followScale()) !== replicas) {
      assert.ok(minutes() < minMinutes + 3, `${nodes} nodes: the scale went through ${scales.join(", ")}`);
      await fixture.advanceMinutes(0.1);
    }
    const scaledAfter = minutes();
    assert.ok(scaledAfter >= minMinutes, `${nodes} nodes: scaled down after ${scaledAfter} minutes`);
    await fixture.waitForDiscovery();
    await fixture.advanceMinutes(5);
    assert.equal(await followScale(), replicas);

    const statuses = await fixture.statuses();
    for (const { balance, scaling } of statuses) assert.deepEqual([balance?.limit, scaling?.problem], [limit, null]);
    const counts = statuses.map(({ connections }) => connections.streaming);
    const summary = `${nodes} nodes: ${replicas} replicas after ${scaledAfter.toFixed(1)} min, limit ${limit}, streams ${counts.join(" ")}`;
    options.progress(summary);
    await fixture.expectNoLimitWarning();
    assert.equal(
      counts.reduce((sum, count) => sum + count),
      clients,
      summary,
    );
    assert.ok(Math.max(...counts) - Math.min(...counts) <= Math.max(1, (0.1 * clients) / replicas), summary);
  }
  assert.deepEqual(scales.slice(scales.indexOf(5)), [5, 4, 3, 2]);
  await checkClientsWithoutNodes(fixture, kubeconfig, options);
  return { mostReplicas: Math.max(...scales) };
}

/** Gives 60 further clients to one of the two replicas of two Nodes. */
async function checkClientsWithoutNodes(
  fixture: LimitsFixture,
  kubeconfig: string,
  { progress }: ScenarioOptions,
): Promise<void> {
  await fixture.stopTypha();
  await fixture.setClients(62);
  await fixture.startTypha(SETTINGS, kubeconfig);
  await fixture.waitForDiscovery();
  await fixture.advanceMinutes(5);
  const statuses = await fixture.statuses();
  const counts = statuses.map(({ connections }) => connections.streaming);
  progress(`2 nodes and 60 other clients: streams ${counts.join(" ")}`);
  assert.ok(
    counts.every((count) => Math.abs(count - 31) <= 1),
    counts.join(" "),
  );
  // 1 + floor(1.2 * 62 connections / 1)
  for (const { balance } of statuses) assert.equal(balance?.limit, 75);
  await fixture.expectNoLimitWarning();
}
