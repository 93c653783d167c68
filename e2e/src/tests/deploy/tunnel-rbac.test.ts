/** Checks on a real API server that the chart's RBAC for agent.tunnelAddresses is sufficient in both API groups. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { systemClock } from "@bulrush/base";
import { openDatastoreWriter } from "@bulrush/datastore";
import { reconcileTunnelAddresses } from "@bulrush/ipam";
import { CALICO_CRD_V1, CALICO_V3 } from "@bulrush/model";
import { waitFor } from "@bulrush/testkit";
import { skipWithoutKube } from "../../harness/kube/binaries.ts";
import { KubeServer } from "../../harness/kube/kube-server.ts";
import { DEPLOY, render } from "./chart.ts";

const TIMEOUT_MS = 120_000;
const RBAC_KINDS: ReadonlySet<string> = new Set([
  "ServiceAccount",
  "Role",
  "RoleBinding",
  "ClusterRole",
  "ClusterRoleBinding",
]);

for (const apiVersion of [CALICO_V3, CALICO_CRD_V1]) {
  test(`the chart's RBAC allows allocating and releasing tunnel addresses (${apiVersion})`, {
    skip: skipWithoutKube(),
  }, async () => {
    await using kube = await KubeServer.start();
    const { admin } = kube;
    await admin.installCrds(join(DEPLOY, "crds", apiVersion.split("/")[0] ?? ""));
    await admin.apply({ apiVersion: "v1", kind: "Namespace", metadata: { name: "kube-system" } });
    for (const object of await render(["--no-hooks", "--set=agent.tunnelAddresses=true"]))
      if (RBAC_KINDS.has(object.kind)) await admin.apply(object);
    const node = { apiVersion: "v1", kind: "Node", metadata: { name: "n1" } };
    await admin.create(node);
    const pool = {
      apiVersion,
      kind: "IPPool",
      metadata: { name: "p" },
      spec: { cidr: "10.10.0.0/24", blockSize: 26, vxlanMode: "Always", ipipMode: "Never", nodeSelector: "all()" },
    };
    await admin.create(pool);
    const token = await admin.createToken("kube-system", "bulrush-agent");
    const clock = systemClock({ keepAlive: true });
    const config = { type: "kubernetes", kubeconfig: [kube.kubeconfigFor("agent", token)] } as const;
    /** Reconciles and returns the Node's VXLAN tunnel address. Retries because RBAC changes apply asynchronously. */
    const reconcile = async (): Promise<string | undefined> => {
      await waitFor("a reconciliation succeeds", async () => {
        const writer = await openDatastoreWriter(config, { clock });
        try {
          const signal = AbortSignal.timeout(TIMEOUT_MS);
          await reconcileTunnelAddresses(writer, { node: "n1", signal, now: () => clock.nowMs() });
        } finally {
          await writer.close();
        }
      });
      const { annotations = {} } = (await admin.get(node)).metadata as {
        readonly annotations?: Readonly<Record<string, string>>;
      };
      return annotations["projectcalico.org/IPv4VXLANTunnelAddr"];
    };
    assert.match((await reconcile()) ?? "", /^10\.10\.0\.\d+$/);
    await admin.delete(pool);
    assert.equal(await reconcile(), undefined);
    for (const kind of ["IPAMBlock", "IPAMHandle"]) {
      const remaining = await admin.list(apiVersion, kind);
      const inUse = remaining.filter((object) => /"allocations":\[[^\]]*\d/.test(JSON.stringify(object)));
      assert.deepEqual(inUse, [], kind);
    }
  });
}
