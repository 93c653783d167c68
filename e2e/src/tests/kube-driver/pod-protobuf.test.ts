import assert from "node:assert/strict";
import { test } from "node:test";
import { systemClock } from "@bulrush/base";
import { toItem } from "@bulrush/convert";
import { type Collection, EncodedPod, type KubeEvent, listPages, openTransport, openWatch } from "@bulrush/kube";
import type { PodResource, Resource } from "@bulrush/model";
import { waitFor } from "@bulrush/testkit";
import { skipWithoutKube } from "../../harness/kube/binaries.ts";
import type { KubeObject } from "../../harness/kube/kube-admin.ts";
import { KubeServer } from "../../harness/kube/kube-server.ts";

const AS_JSON: Collection = { apiVersion: "v1", plural: "pods", namespace: "shop" };
const AS_PROTOBUF: Collection = { ...AS_JSON, allowPartial: true };

function pod(name: string, spec: object, metadata: object = {}): KubeObject {
  const containers = [{ name: "app", image: "app" }];
  return {
    apiVersion: "v1",
    kind: "Pod",
    metadata: { name, namespace: "shop", ...metadata },
    spec: { containers, ...spec },
  };
}

type Complete<T> = { readonly [K in keyof T]-?: Complete<NonNullable<T[K]>> };

const dns = { name: "dns", containerPort: 53, hostPort: 5353, hostIP: "192.0.2.1", protocol: "UDP" } as const;
const http = { name: "http", containerPort: 81, hostPort: 0, hostIP: "", protocol: "TCP" } as const;
const app = { name: "app", image: "app", ports: [dns] };
const sidecar = { name: "proxy", image: "proxy", restartPolicy: "Always", ports: [http] };

/**
 * Sets every field of the model's Pod. A new model field breaks compilation here, as a reminder to add it to the
 * protobuf schema.
 */
const EVERY_FIELD: Complete<Pick<PodResource, "spec" | "status">> = {
  spec: {
    nodeName: "node",
    hostNetwork: false,
    serviceAccountName: "web",
    containers: [app],
    initContainers: [sidecar],
  },
  status: { phase: "Running", podIP: "10.0.0.1", podIPs: [{ ip: "10.0.0.1" }, { ip: "fd00::1" }] },
};
const FULL = pod("full", EVERY_FIELD.spec, {
  generateName: "web-",
  labels: { app: "web", empty: "", constructor: "x" },
  annotations: { note: "é😀", "cni.projectcalico.org/containerID": "c0ffee" },
});

/** Asserts that Pods decoded from protobuf are a subset of their JSON form and convert to the same endpoints. */
function assertEquivalent(encoded: readonly unknown[], json: readonly unknown[]): void {
  const protobuf = encoded.map((each, i) => {
    assert.ok(each instanceof EncodedPod);
    const { metadata, spec, status } = json[i] as PodResource;
    assert.partialDeepStrictEqual(each, {
      name: metadata.name,
      namespace: metadata.namespace,
      uid: metadata.uid,
      revision: metadata.resourceVersion,
      createdAt: Date.parse(metadata.creationTimestamp ?? "") / 1000,
      containerID: metadata.annotations?.["cni.projectcalico.org/containerID"] ?? "",
      node: spec?.nodeName ?? "",
      podIP: status?.podIP ?? "",
      podIPs: status?.podIPs?.map(({ ip }) => ip) ?? [],
    });
    return each.decode();
  });
  assert.partialDeepStrictEqual(json, protobuf);
  assert.doesNotMatch(JSON.stringify(protobuf), /managedFields|image/);
  const convert = (object: unknown): unknown => toItem({ ...(object as Resource), apiVersion: "v1", kind: "Pod" }, {});
  assert.deepEqual(protobuf.map(convert), json.map(convert));
}

test("Pods read as protobuf match the API server's JSON", { skip: skipWithoutKube() }, async (t) => {
  await using kube = await KubeServer.start();
  const { admin } = kube;
  const { signal } = t;
  const transport = await openTransport({ kubeconfig: [kube.kubeconfig] }, systemClock());
  t.after(() => transport.close());

  async function list(collection: Collection): Promise<unknown[]> {
    const objects: unknown[] = [];
    for await (const page of listPages(transport, collection, { signal, pageSize: 2 })) objects.push(...page.objects);
    const cached: unknown[] = [];
    for await (const page of listPages(transport, collection, { signal, pageSize: 1, preferCache: true }))
      cached.push(...page.objects);
    assert.deepEqual(cached, objects);
    return objects;
  }

  async function watch(
    collection: Collection,
    revision: string,
    isLast: (event: KubeEvent) => boolean,
  ): Promise<unknown[]> {
    const objects: unknown[] = [];
    const options = { revision, signal, timeoutSeconds: 60, idleMs: 60_000 };
    for await (const events of await openWatch(transport, collection, options)) {
      for (const event of events) {
        if (event.type === "error") throw event.error;
        if (event.type !== "bookmark") objects.push(event.object);
        if (isLast(event)) return objects;
      }
    }
    return assert.fail("The watch ended early");
  }

  await admin.createNamespace("shop");
  assert.deepEqual(await list(AS_PROTOBUF), []);
  const { metadata } = await admin.create(pod("unscheduled", {}));
  await admin.create(pod("host", { nodeName: "node", hostNetwork: true }));
  await admin.create(pod("minimal", { nodeName: "node" }));
  await admin.create(FULL);
  await admin.patch(FULL, { status: EVERY_FIELD.status }, "status");

  await t.test("in a paginated list", async () => {
    const json = await list(AS_JSON);
    assert.equal(json.length, 4);
    assertEquivalent(await list(AS_PROTOBUF), json);
  });

  await t.test("in a watch of a Pod's whole life cycle", async () => {
    await admin.request("DELETE", "/api/v1/namespaces/shop/pods/full");
    const annotations = { "cni.projectcalico.org/podIP": "", "cni.projectcalico.org/podIPs": "" };
    await admin.patch(FULL, { metadata: { annotations } });
    await admin.patch(pod("minimal", {}), { status: { phase: "Succeeded", podIP: "10.0.0.2" } }, "status");
    await admin.delete(FULL);
    const history = (collection: Collection): Promise<unknown[]> =>
      watch(collection, String(metadata["resourceVersion"]), ({ type }) => type === "deleted");
    assertEquivalent(await history(AS_PROTOBUF), await history(AS_JSON));
  });

  await t.test("in errors", async () => {
    await assert.rejects(list({ ...AS_PROTOBUF, labelSelector: "!" }), {
      message: /^List pods shop failed: .*unable to parse requirement/,
    });
    await kube.restart();
    // The server responds with 429 until its watch cache is ready.
    const expired = (): Promise<unknown> => watch(AS_PROTOBUF, "1", () => true);
    await waitFor(() => assert.rejects(expired, { code: "KUBE_EXPIRED" }));
  });
});
