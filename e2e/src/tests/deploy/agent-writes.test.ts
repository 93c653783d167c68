/**
 * Checks on a real API server, in both API groups, that the chart's RBAC and admission policies for
 * agent.tunnelAddresses and BGP admit the agent's writes and no writes to other nodes' records.
 */
import assert from "node:assert/strict";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { systemClock } from "@bulrush/base";
import { type DatastoreWriter, openDatastoreWriter, publishNodeNetwork, withdrawNodeNetwork } from "@bulrush/datastore";
import { publishWireguardKey, reconcileTunnelAddresses } from "@bulrush/agent/testing";
import { type Block, CALICO_CRD_V1, CALICO_V3 } from "@bulrush/model";
import { waitFor } from "@bulrush/testkit";
import { execa } from "execa";
import { installAdmissionPolicies } from "../../harness/kube/admission.ts";
import { skipWithoutKube } from "../../harness/kube/binaries.ts";
import type { KubeAdmin, KubeObject } from "../../harness/kube/kube-admin.ts";
import { KubeServer } from "../../harness/kube/kube-server.ts";
import { kubectlBinary } from "../../harness/real-cluster/tools.ts";
import { DEPLOY, render, template } from "./chart.ts";

const { signal } = new AbortController();
const clock = systemClock({ keepAlive: true });
const TUNNEL = "projectcalico.org/IPv4VXLANTunnelAddr";
/** Annotations that the agent does not write, in spellings that differ from Bulrush's. */
const ANNOTATIONS = { "projectcalico.org/labels": '{ "rack": "a" }', "projectcalico.org/ASNumber": "1.10" };
const NODE = { apiVersion: "v1", kind: "Node", metadata: { name: "n1", annotations: ANNOTATIONS } };

const tunnel = (node: string): object => ({
  handle_id: `vxlan-tunnel-addr-${node}`,
  secondary: { node, type: "vxlanTunnelAddress" },
});
const podOn = (node: string): object => ({ namespace: "default", pod: `on-${node}`, node });
const POD = { handle_id: "k8s-pod-network.1", secondary: podOn("n2") };

/** Returns the allocation lists of a block of `size` addresses. `entries` are those of its first addresses. */
function allocated(entries: readonly (object | null)[], size = 4): object {
  const attributes = entries.filter((entry) => entry !== null);
  const ordinals = Array.from({ length: size }, (_, ordinal) => ordinal);
  const allocations = ordinals.map((ordinal) => (entries[ordinal] ? attributes.indexOf(entries[ordinal]) : null));
  return { attributes, allocations, unallocated: ordinals.filter((ordinal) => allocations[ordinal] === null) };
}

for (const apiVersion of [CALICO_V3, CALICO_CRD_V1]) {
  describe(`an agent's writes (${apiVersion})`, { skip: skipWithoutKube() }, () => {
    let kube: KubeServer;
    let admin: KubeAdmin;
    let agent: KubeAdmin;
    let writer: DatastoreWriter;
    let datastore: { type: "kubernetes"; kubeconfig: string[]; qps: number };

    const record = (kind: string, name: string, spec: object): KubeObject => ({
      apiVersion,
      kind,
      metadata: { name },
      spec,
    });
    const block = (cidr: string, affinity: string | null, lists = allocated([])): KubeObject =>
      record("IPAMBlock", cidr.replaceAll(/[.:/]/g, "-"), { cidr, affinity, ...lists });
    const pool = (cidr: string, blockSize: number): KubeObject =>
      record("IPPool", `pool-${blockSize}`, { cidr, blockSize, vxlanMode: "Always", nodeSelector: "all()" });
    const specOf = async (object: KubeObject): Promise<Block> => (await admin.get(object))["spec"] as Block;
    const forbidden = (request: Promise<unknown>, message: RegExp): Promise<void> =>
      assert.rejects(request, { status: 403, message });

    /** Reconciles the tunnel addresses, and returns the Node's annotations. */
    async function reconcile(releaseAll = false): Promise<Record<string, string>> {
      await reconcileTunnelAddresses(writer, { node: "n1", signal, now: () => clock.nowMs(), releaseAll });
      return (await admin.get(NODE)).metadata["annotations"] as Record<string, string>;
    }

    before(async () => {
      kube = await KubeServer.start();
      admin = kube.admin;
      await admin.installCrds(join(DEPLOY, "crds", apiVersion.split("/")[0] ?? ""));
      await admin.apply({ apiVersion: "v1", kind: "Namespace", metadata: { name: "kube-system" } });
      const files = ["agent/rbac.yaml", "admission/*"].map((path) => `--show-only=templates/${path}`);
      await installAdmissionPolicies(
        admin,
        await template(["--set=agent.tunnelAddresses=true", "--kube-version=1.31.0", ...files]),
      );
      await admin.create(NODE);
      const { body } = await admin.request(
        "POST",
        "/api/v1/namespaces/kube-system/serviceaccounts/bulrush-agent/token",
        { spec: { boundObjectRef: { apiVersion: "v1", kind: "Node", name: "n1" } } },
      );
      const { token } = (body as { status: { token: string } }).status;
      agent = kube.clientFor(token);
      await waitFor("RBAC to apply", () => agent.get(NODE));
      datastore = { type: "kubernetes", kubeconfig: [kube.kubeconfigFor("agent", token)], qps: 1000 };
      writer = await openDatastoreWriter(datastore, { clock });
    });

    after(async () => {
      await writer.close();
      agent.close();
      await kube.stop();
    });

    test("admits publishing and withdrawing the Node's network", async () => {
      const conditions = ["Ready", "DiskPressure"].map((type) => ({ type, status: "True" }));
      await admin.patch(NODE, { status: { conditions, capacity: { cpu: "2" } } }, "status");
      const target = { datastore, node: "n1", clock };
      const addresses = [
        { family: 4, nodeAddress: "192.0.2.1/24", tunnelAddress: "10.0.0.0" },
        { family: 6, nodeAddress: "2001:db8::1/64", tunnelAddress: "fd00::" },
      ] as const;
      assert.equal(await publishNodeNetwork(target, { addresses, available: true }), true);
      assert.equal(await withdrawNodeNetwork(target), true);
    });

    test("admits claiming blocks, and assigning and releasing every kind of tunnel address", async () => {
      const pools = [await admin.create(pool("10.10.0.0/16", 20)), await admin.create(pool("fd00:10::/64", 122))];
      const publish = async (publicKey: string): Promise<void> => {
        for (const family of [4, 6] as const)
          await publishWireguardKey(writer, { node: "n1", family, publicKey, signal });
      };
      await publish(Buffer.alloc(32, 1).toString("base64"));
      assert.equal(Object.keys(await reconcile()).filter((key) => key.endsWith("Addr")).length, 4);
      await admin.patch(pool("", 20), { spec: { vxlanMode: "Never", ipipMode: "Always" } });
      assert.match((await reconcile())["projectcalico.org/IPv4IPIPTunnelAddr"] ?? "", /^10\.10\./);
      for (const each of pools) await admin.delete(each);
      await publish("");
      assert.deepEqual(await reconcile(), ANNOTATIONS);
      assert.deepEqual(await admin.list(apiVersion, "IPAMHandle"), []);
      for (const { spec } of await admin.list(apiVersion, "IPAMBlock"))
        assert.deepEqual((spec as Block).attributes, []);
    });

    test("admits borrowing, cooldowns and reclaiming in blocks that Calico wrote", async () => {
      await admin.create(pool("10.20.0.0/30", 30));
      const config = { strictAffinity: false, autoAllocateBlocks: true, ipCooldownSeconds: 60 };
      const configKind = apiVersion === CALICO_V3 ? "IPAMConfiguration" : "IPAMConfig";
      const cooldown = await admin.create(record(configKind, "default", config));
      const vm = { handle_id: "vm", secondary: podOn("n2"), alternateOwnerAttrs: podOn("n1") };
      const expired = { releasedAt: "2020-01-01T00:00:00Z" };
      const other = await admin.create(block("10.20.0.0/30", "host:n2", allocated([POD, vm, expired, { ...expired }])));
      const annotations = { "projectcalico.org/metadata": '{"creationTimestamp":null}' };
      await admin.patch(other, { metadata: { annotations, labels: { backup: "daily" } } });
      assert.equal((await reconcile())[TUNNEL], "10.20.0.2");
      const { attributes, ...spec } = await specOf(other);
      const swap = (entry: (typeof attributes)[number]) =>
        entry.handle_id === "vm" ? { ...vm, secondary: podOn("n1"), alternateOwnerAttrs: podOn("n2") } : entry;
      const current = await admin.get(other);
      await forbidden(
        agent.replace({ ...current, spec: { ...spec, attributes: attributes.map(swap) } }),
        /another owner/,
      );
      assert.equal((await reconcile(true))[TUNNEL], undefined);
      await admin.delete(cooldown);

      await admin.patch(other, { spec: { affinity: null, ...allocated([{ handle_id: null, secondary: null }]) } });
      await admin.patch(NODE, { metadata: { annotations: { [TUNNEL]: "10.20.0.0" } } });
      assert.equal((await reconcile())[TUNNEL], "10.20.0.0");
      assert.deepEqual((await specOf(other)).attributes, [tunnel("n1")]);
      await reconcile(true);
      await assert.rejects(admin.get(other), { status: 404 });
    });

    test("rejects changes to other owners' addresses, in any block", async () => {
      for (const [index, affinity] of ["host:n1", "host:n2", null].entries()) {
        const stored = await admin.create(block(`10.30.${index}.0/30`, affinity, allocated([POD, tunnel("n2")])));
        const change = async (spec: object, metadata = {}): Promise<unknown> =>
          agent.replace({
            ...stored,
            metadata: { ...stored.metadata, ...metadata },
            spec: { ...(await specOf(stored)), ...spec },
          });
        for (const entries of [
          [tunnel("n1"), tunnel("n2")],
          [POD, tunnel("n1")],
          [null, tunnel("n2")],
          [{ ...POD, secondary: podOn("n1") }, tunnel("n2")],
          [{ ...POD, alternateOwnerAttrs: podOn("n1") }, tunnel("n2")],
        ])
          await forbidden(change(allocated(entries)), /has another owner/);
        for (const spec of [
          { affinity: "host:n3" },
          { cidr: "10.31.0.0/30" },
          { deleted: true },
          { unallocated: [] },
          { unallocated: [2, 2] },
          allocated([POD, tunnel("n2")], 8),
          ...[tunnel("n3"), { secondary: podOn("n1") }, { releasedAt: "2999-01-01T00:00:00Z" }].map((entry) =>
            allocated([POD, tunnel("n2"), entry]),
          ),
        ])
          await forbidden(change(spec), /only to assign or release/);
        const ownerReferences = [{ apiVersion: "v1", kind: "Node", name: "gone", uid: "0" }];
        for (const metadata of [{ ownerReferences }, { annotations: { "projectcalico.org/metadata": "{}" } }])
          await forbidden(change({}, metadata), /metadata of an IPAM record/);
        await forbidden(agent.delete(stored), affinity === null ? /has another owner/ : /has an affinity/);
        await change(allocated([POD, tunnel("n2"), tunnel("n1")]));
      }
    });

    test("rejects blocks, affinities and handles for other nodes or under other names", async () => {
      for (const forged of [
        block("10.40.0.0/30", "host:n2"),
        block("10.40.0.0/30", "host:n1", allocated([POD])),
        block("10.40.0.1/30", "host:n1"),
        block("fd00:0::/126", "host:n1"),
        { ...block("10.40.0.0/30", "host:n1"), metadata: { name: "other" } },
      ])
        await forbidden(agent.create(forged), /only an empty IPAMBlock/);
      const annotations = { "projectcalico.org/metadata": '{"creationTimestamp":"2000-01-01T00:00:00Z"}' };
      const backdated = { ...block("10.40.0.0/30", "host:n1"), metadata: { name: "10-40-0-0-30", annotations } };
      await forbidden(agent.create(backdated), /creation time/);
      const deleted = apiVersion === CALICO_V3 ? false : "false";
      const affinity = (node: string): KubeObject =>
        record("BlockAffinity", "n2-10-40-0-0-30", { node, cidr: "10.40.0.0/30", state: "confirmed", deleted });
      const handle = (handleID: string): KubeObject =>
        record("IPAMHandle", "vxlan-tunnel-addr-n2", { handleID, block: {} });
      for (const [theirs, mine] of [
        [affinity("n2"), affinity("n1")],
        [handle("vxlan-tunnel-addr-n2"), handle("vxlan-tunnel-addr-n1")],
      ] as const) {
        for (const forged of [theirs, mine]) await forbidden(agent.create(forged), /its own node/);
        const stored = await admin.create(theirs);
        await forbidden(agent.replace({ ...stored, spec: mine["spec"] }), /its own node/);
        await forbidden(agent.delete(stored), /its own node/);
      }
      const unbound = kube.clientFor(await admin.createToken("kube-system", "bulrush-agent"));
      await forbidden(unbound.create(block("10.40.0.0/30", "host:")), /bound to a node/).finally(() => unbound.close());
    });

    // This replaces the agent's roles, so it runs last.
    test("with BGP, a node writes only the status of its own CalicoNodeStatus, and cannot change its role", async (t) => {
      const files = ["agent/rbac.yaml", "admission/bgp.yaml"].map((path) => `--show-only=templates/${path}`);
      for (const object of await render(["--set=networking.mode=bgp", ...files])) await admin.apply(object);
      const request = (node: string): Promise<KubeObject> =>
        admin.create(record("CalicoNodeStatus", `of-${node}`, { node, classes: ["BGP"], updatePeriodSeconds: 10 }));
      const [own, other] = [await request("n1"), await request("n2")];
      const status = { lastUpdated: "2020-01-01T00:00:00Z" };
      await waitFor(() => forbidden(agent.patch(other, { status }, "status"), /whose spec.node/));
      await agent.patch(own, { status }, "status");
      await forbidden(agent.patch(other, { spec: { node: "n1" } }), /whose spec.node/);
      for (const change of [{ spec: { node: "n2" } }, { metadata: { finalizers: ["example.com/keep"] } }])
        await forbidden(agent.patch(own, change), /only the status/);

      const kubectl = [await kubectlBinary(), `--kubeconfig=${kube.kubeconfig}`] as const;
      const asKubelet = (...args: string[]): Promise<unknown> =>
        execa({ cancelSignal: t.signal })`${kubectl} --as=system:node:n1 --as-group=system:masters ${args}`;
      for (const name of ["RouteReflectorClusterID", "ASNumber", "labels"]) {
        const key = `projectcalico.org/${name}`;
        await forbidden(agent.patch(NODE, { metadata: { annotations: { [key]: "1" } } }, "status"), /annotations/);
        const annotate = ["annotate", "node/n1", "--overwrite", "--dry-run=server", `${key}=1`];
        await waitFor(() => assert.rejects(asKubelet(...annotate), /may not change its own annotations/));
      }
      await asKubelet("annotate", "node/n1", "example.com/other=1");
    });
  });
}
