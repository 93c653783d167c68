/** Checks the removal of the startup taint on a real API server, with the chart's RBAC and policy and a real token. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { after, before, beforeEach, describe, test } from "node:test";
import { systemClock } from "@bulrush/base";
import { removeStartupTaint } from "@bulrush/datastore";
import { STARTUP_TAINT } from "@bulrush/model";
import { waitFor } from "@bulrush/testkit";
import type { V1NodeSpec, V1Taint } from "@kubernetes/client-node";
import { installAdmissionPolicies } from "../../harness/kube/admission.ts";
import { skipWithoutKube } from "../../harness/kube/binaries.ts";
import type { KubeAdmin, KubeObject } from "../../harness/kube/kube-admin.ts";
import { KubeServer } from "../../harness/kube/kube-server.ts";
import { template } from "./chart.ts";

const clock = systemClock({ keepAlive: true });
const STARTUP = { key: STARTUP_TAINT, effect: "NoSchedule" };
const NOT_READY = { key: "node.kubernetes.io/not-ready", effect: "NoExecute", timeAdded: "2030-01-01T00:00:00Z" };
const NEAR_MISS = { ...STARTUP, key: `${STARTUP_TAINT}2` };
const QUARANTINE = { key: "example.com/quarantine", value: "yes", effect: "NoSchedule" };
const TAINTS = [NOT_READY, STARTUP, NEAR_MISS];
const ONLY_THE_TAINT = /only by removing the startup taint/;
/** The API server's answer if a `test` operation of a JSON patch fails. */
const TEST_FAILED = /the server rejected our request/;

const node = (name: string): KubeObject => ({
  apiVersion: "v1",
  kind: "Node",
  metadata: { name, labels: { a: "b" } },
  spec: { taints: TAINTS },
});
const [OWN, OTHER] = [node("n1"), node("n10")];

describe("the startup taint", { skip: skipWithoutKube() }, () => {
  let kube: KubeServer;
  let admin: KubeAdmin;
  let agent: KubeAdmin;
  let kubeconfig: string;

  const remove = (name: string, file = kubeconfig): Promise<boolean> =>
    removeStartupTaint({
      datastore: { type: "kubernetes", kubeconfig: [file], insecureSkipTlsVerify: true },
      node: name,
      clock,
    });
  const setTaints = (taints: readonly object[], client = admin): Promise<KubeObject> =>
    client.patch(OWN, { spec: { taints } });
  const taintsOf = async (object: KubeObject): Promise<V1Taint[] | undefined> =>
    ((await admin.get(object))["spec"] as V1NodeSpec).taints;

  /** Removes the taint through a proxy that runs `interfere` between the agent's read and its write. */
  async function removeDuring(interfere: () => Promise<unknown>): Promise<boolean> {
    await using proxy = createServer((request, response) => {
      void text(request).then(async (sent) => {
        const { method = "", url = "", headers } = request;
        if (method === "PATCH") await interfere();
        const payload: unknown = sent === "" ? undefined : JSON.parse(sent);
        const { status, body } = await agent.request(method, url, payload, headers["content-type"]);
        response.writeHead(status, { "content-type": "application/json" }).end(JSON.stringify(body));
      });
    });
    await once(proxy.listen(0, "127.0.0.1"), "listening");
    const server = `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`;
    const file = join(kube.directory, "proxy.kubeconfig");
    const contexts = [{ name: "proxy", context: { cluster: "proxy" } }];
    const clusters = [{ name: "proxy", cluster: { server } }];
    writeFileSync(file, JSON.stringify({ "current-context": "proxy", contexts, clusters }));
    return await remove("n1", file);
  }

  before(async () => {
    kube = await KubeServer.start();
    admin = kube.admin;
    await admin.apply({ apiVersion: "v1", kind: "Namespace", metadata: { name: "kube-system" } });
    const files = ["agent/rbac.yaml", "admission/own-node.yaml"].map((path) => `--show-only=templates/${path}`);
    await installAdmissionPolicies(admin, await template(["--set=startupTaint.enabled=true", ...files]));
    for (const object of [OWN, OTHER]) await admin.create(object);
    const spec = { nodeName: "n1", serviceAccountName: "bulrush-agent", containers: [{ name: "c", image: "none" }] };
    await admin.create({ apiVersion: "v1", kind: "Pod", metadata: { name: "agent", namespace: "kube-system" }, spec });
    const { body } = await admin.request("POST", "/api/v1/namespaces/kube-system/serviceaccounts/bulrush-agent/token", {
      spec: { boundObjectRef: { apiVersion: "v1", kind: "Pod", name: "agent" } },
    });
    const { token } = (body as { status: { token: string } }).status;
    agent = kube.clientFor(token);
    kubeconfig = kube.kubeconfigFor("agent", token);
    await waitFor("RBAC to apply", () => agent.get(OWN));
  });

  beforeEach(() => setTaints(TAINTS));

  after(async () => {
    agent.close();
    await kube.stop();
  });

  test("is removed with every effect, and nothing else is", async () => {
    await setTaints([{ ...STARTUP, value: "a", effect: "NoExecute" }, ...TAINTS]);
    assert.equal(await remove("n1"), true);
    assert.deepEqual(await taintsOf(OWN), [NOT_READY, NEAR_MISS]);
    assert.equal(await remove("n1"), false);
    await setTaints([STARTUP]);
    assert.equal(await remove("n1"), true);
    assert.equal(await taintsOf(OWN), undefined);
  });

  test("is removed without losing or undoing a concurrent change", async () => {
    for (const [concurrent, isRetried] of [
      [[...TAINTS, QUARANTINE], false],
      [[NOT_READY, STARTUP], false],
      [[QUARANTINE, ...TAINTS], true],
      [[STARTUP, NEAR_MISS], true],
    ] as const) {
      await setTaints(TAINTS);
      const removal = removeDuring(() => setTaints(concurrent));
      if (isRetried) {
        await assert.rejects(removal, TEST_FAILED);
        assert.deepEqual(await taintsOf(OWN), concurrent);
      }
      assert.equal(await (isRetried ? remove("n1") : removal), true);
      const others = concurrent.filter((taint) => taint !== STARTUP);
      assert.deepEqual(await taintsOf(OWN), others);
    }
  });

  test("stays on a Node that was registered again since the agent read it, until the next attempt", async () => {
    const register = (): Promise<unknown> => admin.delete(OWN).then(() => admin.create(OWN));
    await assert.rejects(removeDuring(register), TEST_FAILED);
    assert.deepEqual(await taintsOf(OWN), TAINTS);
    assert.equal(await remove("n1"), true);
  });

  test("gives an agent's token no other write to a Node", async () => {
    await assert.rejects(remove("n10"), /token is bound to/);
    const unbound = kube.kubeconfigFor("unbound", await admin.createToken("kube-system", "bulrush-agent"));
    await assert.rejects(remove("n1", unbound), /token is bound to/);

    const path = "/api/v1/nodes/n1";
    const removal = { op: "remove", path: "/spec/taints/1" };
    const applied = { apiVersion: "v1", kind: "Node", metadata: { name: "n1" }, spec: { taints: [NEAR_MISS] } };
    const annotations = { "projectcalico.org/IPv4Address": "192.0.2.1/24" };
    for (const [type, body, refusal] of [
      ["json-patch+json", [{ op: "remove", path: "/spec/taints/0" }], ONLY_THE_TAINT],
      ["json-patch+json", [removal, removal], ONLY_THE_TAINT],
      ["json-patch+json", [removal, { op: "remove", path: "/spec/taints/0/timeAdded" }], ONLY_THE_TAINT],
      ["json-patch+json", [removal, { op: "add", path: "/spec/taints/-", value: QUARANTINE }], ONLY_THE_TAINT],
      ["json-patch+json", [removal, { op: "add", path: "/spec/unschedulable", value: true }], ONLY_THE_TAINT],
      ["json-patch+json", [removal, { op: "remove", path: "/metadata/labels" }], /only the annotations/],
      ["merge-patch+json", { spec: null }, ONLY_THE_TAINT],
      ["merge-patch+json", { metadata: { annotations } }, /only the annotations/],
      ["strategic-merge-patch+json", { spec: { $patch: "replace" } }, ONLY_THE_TAINT],
      ["apply-patch+yaml", applied, ONLY_THE_TAINT],
    ] as const) {
      const query = type.startsWith("apply") ? "?fieldManager=hostile&force=true" : "";
      const response = await agent.request("PATCH", path + query, body, `application/${type}`);
      assert.equal(response.status, 403, JSON.stringify(body));
      assert.match(JSON.stringify(response.body), refusal);
    }
    // Server-side apply creates an object that does not exist.
    await assert.rejects(agent.apply(node("n2")), { status: 403 });
    await assert.rejects(agent.delete(OWN), { status: 403 });
    await assert.rejects(agent.patch(OWN, { metadata: { annotations } }, "status"), { status: 403 });
    // The API server discards the status of such a patch.
    await agent.patch(OWN, { status: { conditions: [{ type: "NetworkUnavailable", status: "False" }] } });
    assert.doesNotMatch(JSON.stringify((await admin.get(OWN))["status"]), /NetworkUnavailable/);

    // A list from an earlier read would drop the new taint.
    await setTaints([...TAINTS, QUARANTINE]);
    await assert.rejects(setTaints([NOT_READY, NEAR_MISS], agent), ONLY_THE_TAINT);
    assert.deepEqual([await taintsOf(OWN), await taintsOf(OTHER)], [[...TAINTS, QUARANTINE], TAINTS]);
  });
});
