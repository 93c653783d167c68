/** Checks the shipped admission policies on a real API server. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { CALICO_CRD_V1, CALICO_V3 } from "@bulrush/model";
import { waitFor } from "@bulrush/testkit";
import { execa } from "execa";
import { installAdmissionPolicies } from "../../harness/kube/admission.ts";
import { skipWithoutKube } from "../../harness/kube/binaries.ts";
import type { KubeAdmin, KubeObject } from "../../harness/kube/kube-admin.ts";
import { KubeServer } from "../../harness/kube/kube-server.ts";
import { kubectlBinary } from "../../harness/real-cluster/tools.ts";
import { DEPLOY } from "./chart.ts";

const RBAC = "rbac.authorization.k8s.io";
const CNI = "cni.projectcalico.org/";
const AWS = "vpc.amazonaws.com/pod-ips";

function rule(group: string, resource: string, verb: string, ...resourceNames: string[]): object {
  return { apiGroups: [group], resources: [resource], verbs: [verb], resourceNames };
}

function pod(name: string, annotations?: object, namespace = "guest"): KubeObject {
  const spec = { containers: [{ name: "c", image: "none" }] };
  return { apiVersion: "v1", kind: "Pod", metadata: { name, namespace, annotations }, spec };
}

const annotate = (key: string, value: string | null): object => ({ metadata: { annotations: { [key]: value } } });

const forbidden = (request: Promise<unknown>, message: RegExp): Promise<void> =>
  assert.rejects(request, { status: 403, message });

describe("admission policies", { skip: skipWithoutKube() }, () => {
  let kube: KubeServer;
  let admin: KubeAdmin;
  /** API client of a tenant who has every permission in the `guest` namespace. */
  let tenant: KubeAdmin;
  const clients: KubeAdmin[] = [];

  function clientFor(token: string): KubeAdmin {
    const client = kube.clientFor(token);
    clients.push(client);
    return client;
  }

  /**
   * Creates a ServiceAccount in kube-system. Grants it `clusterRules` cluster-wide and `guestRules` in namespace
   * `guest`.
   */
  async function account(name: string, clusterRules: object[] = [], guestRules: object[] = []): Promise<KubeAdmin> {
    const subject = { name, namespace: "kube-system" };
    await admin.apply({ apiVersion: "v1", kind: "ServiceAccount", metadata: subject });
    const client = clientFor(await admin.createToken("kube-system", name));
    for (const [kind, metadata, rules, marker] of [
      ["ClusterRole", { name }, clusterRules, "limitranges"],
      ["Role", { name, namespace: "guest" }, guestRules, "podtemplates"],
    ] as const) {
      const header = { apiVersion: `${RBAC}/v1`, metadata };
      const subjects = [{ kind: "ServiceAccount", ...subject }];
      await admin.apply({ ...header, kind, rules: [...rules, rule("", marker, "list")] });
      await admin.apply({ ...header, kind: `${kind}Binding`, roleRef: { apiGroup: RBAC, kind, name }, subjects });
      await waitFor(async () => (await client.request("GET", `/api/v1/namespaces/guest/${marker}`)).status === 200);
    }
    return client;
  }

  before(async () => {
    kube = await KubeServer.start();
    admin = kube.admin;
    for (const group of ["projectcalico.org", "crd.projectcalico.org"])
      await admin.installCrds(join(DEPLOY, "crds", group));
    await admin.createNamespace("guest");
    await installAdmissionPolicies(admin);
    tenant = await account("tenant", [], [rule("*", "*", "*")]);
  });

  after(async () => {
    for (const client of clients) client.close();
    await kube.stop();
  });

  test("rejects address annotations from a tenant, directly or through a controller", async () => {
    const controller = await account("replicaset-controller");
    const plain = await tenant.create(pod("plain"));
    const names = ["podIP", "podIPs", "containerID", "floatingIPs", "allowedSourcePrefixes", "ipAddrsNoIpam"];
    for (const key of [AWS, ...names.map((name) => CNI + name)]) {
      const annotations = { [key]: "10.0.0.1" };
      const message = new RegExp(`annotation ${key}`);
      for (const client of [tenant, controller]) await forbidden(client.create(pod("ghost", annotations)), message);
      for (const subresource of ["", "status"])
        await forbidden(tenant.patch(plain, { metadata: { annotations } }, subresource), message);
      const binding = { metadata: { name: "plain", annotations }, target: { name: "n1" } };
      for (const path of ["bindings", "pods/plain/binding"])
        assert.equal((await tenant.request("POST", `/api/v1/namespaces/guest/${path}`, binding)).status, 403);
    }
    await forbidden(tenant.patch(plain, { status: { podIP: "10.0.0.1" } }, "status"), /Only the kubelet/);
    await admin.create(pod("restored", { [`${CNI}podIP`]: "10.0.0.1/32" }));
  });

  test("admits scheduling, the updates of Calico's and AWS's CNI plugins, and later changes by the tenant", async () => {
    const calico = await account("calico-cni-plugin", [rule("", "pods/status", "patch")]);
    const aws = await account("aws-node", [rule("", "pods", "patch")]);
    const web = await tenant.create(pod("web"));
    const binding = { metadata: { name: "web" }, target: { name: "n1" } };
    assert.equal((await tenant.request("POST", "/api/v1/namespaces/guest/pods/web/binding", binding)).status, 201);
    for (const value of ["10.0.0.1", ""]) {
      await calico.patch(web, annotate(`${CNI}podIP`, value), "status");
      await aws.patch(web, annotate(AWS, value));
    }
    await calico.patch(web, { status: { podIP: "10.0.0.1" } }, "status");
    await tenant.patch(web, annotate("note", "x"));
    await tenant.patch(web, { status: { message: "x" } }, "status");
    await forbidden(tenant.patch(web, annotate(AWS, null)), /Only the CNI plugin/);
  });

  test("admits a kubelet's status update without a cluster-wide permission", async () => {
    await tenant.create(pod("running"));
    await execa(await kubectlBinary(), [
      `--kubeconfig=${kube.kubeconfig}`,
      "--as=system:serviceaccount:kube-system:tenant",
      "--as-group=system:nodes",
      "--namespace=guest",
      "patch",
      "pod/running",
      "--subresource=status",
      '--patch={"status":{"podIP":"10.0.0.2"}}',
    ]);
  });

  test("admits address requests in a labeled Namespace", async () => {
    const metadata = { name: "edge", labels: { "bulrush.io/address-requests": "allowed" } };
    await admin.create({ apiVersion: "v1", kind: "Namespace", metadata });
    const controller = await account("replicaset-controller");
    await controller.create(pod("router", { [`${CNI}floatingIPs`]: '["192.0.2.1"]' }, "edge"));
    await forbidden(controller.create(pod("ghost", { [AWS]: "10.0.0.1" }, "edge")), /Only the CNI plugin/);
  });

  for (const apiVersion of [CALICO_V3, CALICO_CRD_V1]) {
    const [group = ""] = apiVersion.split("/");
    for (const [kind, plural] of [
      ["NetworkPolicy", "networkpolicies"],
      ["StagedNetworkPolicy", "stagednetworkpolicies"],
    ] as const) {
      const policy = (name: string, spec: object): KubeObject => ({
        apiVersion,
        kind,
        metadata: { name, namespace: "guest" },
        spec,
      });

      test(`authorizes the old and the new tier of a ${apiVersion} ${kind}`, async () => {
        const message = /Tier kube-admin requires/;
        await forbidden(tenant.create(policy("own-tier", { tier: "kube-admin", order: -1 })), message);
        const own = await tenant.create(policy("own", {}));
        await forbidden(tenant.patch(own, { spec: { tier: "kube-admin" } }), message);
        await tenant.delete(own);
        const guard = await admin.create(policy("guard", { tier: "kube-admin" }));
        await forbidden(tenant.patch(guard, { spec: { tier: "default" } }), message);
        await forbidden(tenant.delete(guard), message);
        const collection = `/apis/${apiVersion}/namespaces/guest/${plural}`;
        assert.equal((await tenant.request("DELETE", collection)).status, 403);
        assert.equal((await (await account("namespace-controller")).request("DELETE", collection)).status, 200);
      });

      test(`honors Calico's tier RBAC for a ${apiVersion} ${kind}`, async () => {
        const team = await account(
          `${plural}.${group}`,
          [rule("projectcalico.org", "tiers", "get")],
          [rule(group, plural, "*"), rule("projectcalico.org", `tier.${plural}`, "*", "security.*", "named")],
        );
        for (const object of [policy("any", { tier: "security" }), policy("named", { tier: "platform" })]) {
          await team.patch(await team.create(object), { spec: { order: 1 } });
          await team.delete(object);
        }
        await forbidden(team.create(policy("any", { tier: "platform" })), /Tier platform requires/);
      });

      test(`reserves the performance hints of a ${apiVersion} ${kind} for administrators`, async () => {
        const hinted = policy("hinted", { performanceHints: ["AssumeNeededOnEveryNode"] });
        await forbidden(tenant.create(hinted), /affects every node/);
        await admin.create(hinted);
        await forbidden(tenant.patch(hinted, { spec: { order: 1 } }), /affects every node/);
        await tenant.patch(hinted, annotate("note", "x"));
        await tenant.patch(hinted, { spec: { performanceHints: null } });
      });
    }

    test(`authorizes the tier of a ${apiVersion} GlobalNetworkPolicy`, async () => {
      const team = await account(`global.${group}`, [
        rule(group, "globalnetworkpolicies", "*"),
        rule("projectcalico.org", "tiers", "get"),
        rule("projectcalico.org", "tier.globalnetworkpolicies", "*", "security.*"),
      ]);
      const header = { apiVersion, kind: "GlobalNetworkPolicy", metadata: { name: "global" } };
      await forbidden(team.create({ ...header, spec: { tier: "platform" } }), /Tier platform requires/);
      await team.create({ ...header, spec: { tier: "security" } });
    });
  }

  test("lets an agent change only the address annotations and the network condition of its own Node", async () => {
    const unbound = await account("bulrush-agent", [rule("", "nodes/status", "patch")]);
    const own = await admin.create({ apiVersion: "v1", kind: "Node", metadata: { name: "n1", labels: { a: "b" } } });
    const other = await admin.create({ apiVersion: "v1", kind: "Node", metadata: { name: "n2" } });
    const spec = { nodeName: "n1", serviceAccountName: "bulrush-agent", containers: [{ name: "c", image: "none" }] };
    await admin.create({ ...pod("agent", {}, "kube-system"), spec });
    const { body } = await admin.request("POST", "/api/v1/namespaces/kube-system/serviceaccounts/bulrush-agent/token", {
      spec: { boundObjectRef: { apiVersion: "v1", kind: "Pod", name: "agent" } },
    });
    const agent = clientFor((body as { status: { token: string } }).status.token);
    const key = annotate("projectcalico.org/WireguardPublicKey", "key");
    await agent.patch(own, key, "status");
    await admin.patch(own, annotate("note", "x"));
    await agent.patch(own, { status: { conditions: [{ type: "NetworkUnavailable", status: "False" }] } }, "status");
    await forbidden(agent.patch(other, key, "status"), /token is bound to/);
    await forbidden(unbound.patch(own, key, "status"), /token is bound to/);
    const calicoKeys = ["labels", "ASNumber", "RouteReflectorClusterID", "VXLANTunnelMACAddr", "Interfaces"];
    for (const patch of [
      { metadata: { labels: { a: "c" } } },
      { metadata: { finalizers: ["example.com/keep"] } },
      annotate("note", null),
      ...["new", ...calicoKeys.map((name) => `projectcalico.org/${name}`)].map((name) => annotate(name, "x")),
    ])
      await forbidden(agent.patch(own, patch, "status"), /only the annotations/);
    for (const status of [
      { addresses: [{ type: "InternalIP", address: "192.0.2.1" }] },
      { capacity: { pods: "1000" } },
      { daemonEndpoints: { kubeletEndpoint: { Port: 22 } } },
      { conditions: [{ type: "Ready", status: "True" }] },
    ])
      await forbidden(agent.patch(own, { status }, "status"), /only the condition/);
  });
});
