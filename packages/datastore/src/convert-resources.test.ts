import assert from "node:assert/strict";
import { copyFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { systemClock } from "@bulrush/base";
import { convertResources, formatProblem, withOwnedAddresses } from "@bulrush/convert";
import type { Policy, Resource, Update } from "@bulrush/model";
import { formatValue } from "@bulrush/model/testing";
import { tempDirectory } from "@bulrush/testkit";
import { loadManifests } from "./manifest/load.ts";
import { openDatastore } from "./open.ts";
import { createSyncer } from "./syncer/syncer.ts";

const FIXTURE = fileURLToPath(new URL("../testdata/all-kinds.yaml", import.meta.url));

async function convertFixture() {
  const { resources, problems } = await loadManifests(FIXTURE);
  assert.deepEqual(problems, []);
  return convertResources(resources);
}

function textOf(updates: Iterable<Update>): string[] {
  return [...updates].map(({ path, value }) => `${path} ${value === undefined ? "" : formatValue(value)}`).sort();
}

test("convertResources() produces the keys of every kind, sorted by path", async () => {
  const { updates } = await convertFixture();
  assert.deepEqual(
    updates.map(({ path }) => path),
    [
      "/calico/resources/v3/projectcalico.org/bgpconfigurations/default",
      "/calico/resources/v3/projectcalico.org/kubernetesendpointslices/shop/web-abc",
      "/calico/resources/v3/projectcalico.org/kubernetesservices/shop/web",
      "/calico/resources/v3/projectcalico.org/nodes/node-1",
      "/calico/resources/v3/projectcalico.org/profiles/hosts",
      "/calico/resources/v3/projectcalico.org/profiles/kns.shop",
      "/calico/resources/v3/projectcalico.org/profiles/ksa.shop.web",
      "/calico/resources/v3/projectcalico.org/profiles/projectcalico-default-allow",
      "/calico/v1/Ready",
      "/calico/v1/config/BPFConnectTimeLoadBalancing",
      "/calico/v1/config/BPFHostNetworkedNATWithoutCTLB",
      "/calico/v1/config/ClusterType",
      "/calico/v1/config/FloatingIPs",
      "/calico/v1/config/IptablesRefreshInterval",
      "/calico/v1/config/LogSeverityScreen",
      "/calico/v1/host/node-1/config/IPv4VXLANTunnelAddr",
      "/calico/v1/host/node-1/endpoint/node-1-eth0",
      "/calico/v1/host/node-1/workload/k8s/shop%2fweb-1/endpoint/eth0",
      "/calico/v1/ipam/v4/pool/10.65.0.0-16",
      "/calico/v1/netset/feed",
      "/calico/v1/netset/shop%2foffice",
      "/calico/v1/policy/GlobalNetworkPolicy//security.block",
      "/calico/v1/policy/KubernetesClusterNetworkPolicy//guard",
      "/calico/v1/policy/KubernetesNetworkPolicy/shop/web",
      "/calico/v1/policy/NetworkPolicy/shop/broken",
      "/calico/v1/policy/StagedKubernetesNetworkPolicy/shop/tried",
      "/calico/v1/policy/StagedNetworkPolicy/shop/tried",
      "/calico/v1/policy/profile/hosts/labels",
      "/calico/v1/policy/profile/hosts/rules",
      "/calico/v1/policy/profile/kns.shop/labels",
      "/calico/v1/policy/profile/kns.shop/rules",
      "/calico/v1/policy/profile/ksa.shop.web/labels",
      "/calico/v1/policy/profile/ksa.shop.web/rules",
      "/calico/v1/policy/profile/projectcalico-default-allow/rules",
      "/calico/v1/policy/tier/default/metadata",
      "/calico/v1/policy/tier/kube-admin/metadata",
      "/calico/v1/policy/tier/kube-baseline/metadata",
      "/calico/v1/policy/tier/security/metadata",
    ],
  );
});

test("convertResources() reports an invalid field with its position", async () => {
  const { updates, problems } = await convertFixture();
  assert.deepEqual(problems.map(formatProblem), [
    "all-kinds.yaml:62 (document 6): NetworkPolicy shop/broken: spec.ingress[0].source.nets[0]: " +
      'Expected an IP network or address, found "10.256.0.0/16"',
  ]);
  const broken = updates.find(({ path }) => path.endsWith("/broken"))?.value as Policy | undefined;
  assert.deepEqual(broken?.inbound_rules, [{ action: "deny" }]);
});

test("convertResources() and withOwnedAddresses() match the Felix syncer for the same directory", async () => {
  const directory = tempDirectory();
  copyFileSync(FIXTURE, join(directory, "all-kinds.yaml"));
  const clock = systemClock({ keepAlive: true });
  const driver = await openDatastore({ type: "file", directory }, { clock });
  const seen = new Map<string, Update>();
  await new Promise<void>((resolve) => {
    const syncer = createSyncer("felix", {
      driver,
      clock,
      callbacks: {
        onStatusUpdated: (status) => {
          if (status === "in-sync") void syncer.stop().then(resolve);
        },
        onUpdates: (updates) => {
          for (const update of updates) seen.set(update.path, update);
        },
      },
    });
    syncer.start();
  });
  await driver.close();
  rmSync(directory, { recursive: true });
  assert.deepEqual(textOf(seen.values()), textOf(withOwnedAddresses((await convertFixture()).updates).updates));
});

test("convertResources() does not depend on the order of the resources", async () => {
  const { resources } = await loadManifests(FIXTURE);
  assert.deepEqual(
    textOf(convertResources(resources.toReversed()).updates),
    textOf(convertResources(resources).updates),
  );
});

test("convertResources() returns the built-in resources for empty input", () => {
  assert.deepEqual(
    convertResources([]).updates.map(({ path }) => path),
    [
      "/calico/resources/v3/projectcalico.org/profiles/projectcalico-default-allow",
      "/calico/v1/Ready",
      "/calico/v1/policy/profile/projectcalico-default-allow/rules",
      "/calico/v1/policy/tier/default/metadata",
      "/calico/v1/policy/tier/kube-admin/metadata",
      "/calico/v1/policy/tier/kube-baseline/metadata",
    ],
  );
});

test("convertResources() uses the first of two duplicate definitions", () => {
  const tier = (order: number): Resource => ({
    apiVersion: "projectcalico.org/v3",
    kind: "Tier",
    metadata: { name: "custom" },
    spec: { order, defaultAction: "Deny" },
  });
  const { updates, problems } = convertResources([tier(1), tier(2)]);
  assert.deepEqual(updates.find(({ path }) => path.includes("tier/custom"))?.value, {
    order: 1,
    defaultAction: "Deny",
  });
  assert.equal(problems.length, 1);
});

test("convertResources() and the file driver keep the first of two items with one key, and report the duplicate", async (t) => {
  const node = (apiVersion: string): Resource => ({ apiVersion, kind: "Node", metadata: { name: "n" } });
  const { updates, problems } = convertResources([node("v1"), node("projectcalico.org/v3")]);
  assert.deepEqual(problems.map(formatProblem), ["Node n: Already defined by Node n; ignored"]);
  const value = updates.find(({ key }) => key.type === "Resource" && key.kind === "Node")?.value as Resource;
  assert.deepEqual((value.spec as { orchRefs: unknown }).orchRefs, [{ nodeName: "n", orchestrator: "k8s" }]);

  const directory = tempDirectory();
  writeFileSync(join(directory, "a.json"), JSON.stringify(node("v1")));
  writeFileSync(join(directory, "b.json"), JSON.stringify(node("projectcalico.org/v3")));
  const driver = await openDatastore({ type: "file", directory }, { clock: systemClock() });
  t.after(() => driver.close());
  assert.deepEqual(driver.problems().map(formatProblem), [
    "b.json:1: Node n: Already defined by Node n in a.json:1; ignored",
  ]);
});

test("convertResources() accepts a user-defined profile for the implicit default namespace", () => {
  const { problems } = convertResources([
    { apiVersion: "projectcalico.org/v3", kind: "Profile", metadata: { name: "kns.default" }, spec: {} },
    { apiVersion: "projectcalico.org/v3", kind: "NetworkPolicy", metadata: { name: "p", namespace: "default" } },
  ]);
  assert.deepEqual(problems, []);
});
