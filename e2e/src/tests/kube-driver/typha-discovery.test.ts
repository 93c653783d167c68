import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { systemClock } from "@bulrush/base";
import { sliceFeed, ServiceServers } from "@bulrush/sync-client/testing";
import { tempDirectory, testRandom, waitFor } from "@bulrush/testkit";
import { skipWithoutKube } from "../../harness/kube/binaries.ts";
import type { KubeObject } from "../../harness/kube/kube-admin.ts";
import { KubeServer } from "../../harness/kube/kube-server.ts";

const NAMESPACE = "typha";

function slice(name: string, service: string, addresses: readonly string[], ready = true): KubeObject {
  return {
    apiVersion: "discovery.k8s.io/v1",
    kind: "EndpointSlice",
    metadata: { name, namespace: NAMESPACE, labels: { "kubernetes.io/service-name": service } },
    addressType: "IPv4",
    ports: [{ name: "calico-typha", protocol: "TCP", port: 5473 }],
    endpoints: addresses.map((address) => ({ addresses: [address], conditions: { ready }, nodeName: `n-${address}` })),
  };
}

/**
 * Creates a ServiceAccount that can only read EndpointSlices. Returns a directory with its token and CA certificate, as
 * mounted in a pod.
 */
async function createServiceAccount({ admin, files }: KubeServer): Promise<string> {
  const [name, group] = ["bulrush-agent", "rbac.authorization.k8s.io"];
  await admin.createNamespace(NAMESPACE);
  await admin.create({ apiVersion: "v1", kind: "ServiceAccount", metadata: { name, namespace: NAMESPACE } });
  const rules = [{ apiGroups: ["discovery.k8s.io"], resources: ["endpointslices"], verbs: ["get", "list", "watch"] }];
  await admin.create({ apiVersion: `${group}/v1`, kind: "ClusterRole", metadata: { name }, rules });
  await admin.create({
    apiVersion: `${group}/v1`,
    kind: "ClusterRoleBinding",
    metadata: { name },
    roleRef: { apiGroup: group, kind: "ClusterRole", name },
    subjects: [{ kind: "ServiceAccount", name, namespace: NAMESPACE }],
  });
  const directory = tempDirectory();
  writeFileSync(join(directory, "token"), await admin.createToken(NAMESPACE, name));
  writeFileSync(join(directory, "ca.crt"), files.caPem);
  return directory;
}

test("discovers Typha through its Service and tracks EndpointSlice changes", {
  skip: skipWithoutKube(),
}, async () => {
  await using kube = await KubeServer.start();
  const directory = await createServiceAccount(kube);
  const clock = systemClock({ keepAlive: true });
  const feed = sliceFeed({
    kube: { inCluster: { host: "127.0.0.1", port: String(kube.port) }, serviceAccountDirectory: directory },
    namespace: NAMESPACE,
    serviceName: "calico-typha",
    clock,
  });
  const service = { serviceName: "calico-typha", portName: "calico-typha" };
  const servers = new ServiceServers({ feed, ...service, clock, random: testRandom });
  try {
    const { admin } = kube;
    await admin.create(slice("a", "calico-typha", ["10.0.0.1"]));
    await admin.create(slice("other", "other", ["10.0.0.99"]));
    const hosts = async (): Promise<string[]> => (await servers.list()).map(({ host }) => host).sort();
    const waitForHosts = (expected: readonly string[]) =>
      waitFor(async () => assert.deepEqual(await hosts(), expected));
    await waitForHosts(["10.0.0.1"]);
    assert.deepEqual(await servers.list(), [{ host: "10.0.0.1", port: 5473, nodeName: "n-10.0.0.1" }]);
    await admin.create(slice("b", "calico-typha", ["10.0.0.2", "10.0.0.3"]));
    await waitForHosts(["10.0.0.1", "10.0.0.2", "10.0.0.3"]);
    await admin.replace(slice("b", "calico-typha", ["10.0.0.3"]));
    await waitForHosts(["10.0.0.1", "10.0.0.3"]);
    await admin.replace(slice("b", "calico-typha", ["10.0.0.3"], false));
    await waitForHosts(["10.0.0.1"]);
    await kube.apiserver.kill();
    assert.deepEqual(await hosts(), ["10.0.0.1"], "Known Typha endpoints must survive an API server outage");
    await kube.restart();
    await admin.delete(slice("a", "calico-typha", []));
    // With no ready endpoint left, the unready one is tried.
    await waitForHosts(["10.0.0.3"]);
    await admin.delete(slice("b", "calico-typha", []));
    await waitForHosts([]);
  } finally {
    servers.close();
  }
});
