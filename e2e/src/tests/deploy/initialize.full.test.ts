/** Tests the chart's initialize hook against a real API server, with and without Calico's CRDs. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, test } from "node:test";
import { runCli } from "@bulrush/ctl/testing";
import { CALICO_CRD_V1, CALICO_V3, fieldsOf } from "@bulrush/model";
import { waitFor } from "@bulrush/testkit";
import { skipWithoutKube } from "../../harness/kube/binaries.ts";
import type { KubeObject } from "../../harness/kube/kube-admin.ts";
import { KubeServer } from "../../harness/kube/kube-server.ts";
import { minimalCrd } from "../../harness/kube/minimal-crd.ts";
import { IS_OLDEST_PLATFORM } from "../../harness/real-cluster/tools.ts";
import { DEPLOY, find, parseObjects, render } from "./chart.ts";
import { runHook } from "./run-hook.ts";

const CRD = "CustomResourceDefinition";
const listCrds = (kube: KubeServer): Promise<KubeObject[]> => kube.admin.list("apiextensions.k8s.io/v1", CRD);
const readObjects = (path: string): KubeObject[] => parseObjects(readFileSync(join(DEPLOY, path), "utf8"));

async function initialize(kube: KubeServer, ...helmArgs: string[]): Promise<string> {
  const { code, output } = await runHook(kube, await render(helmArgs), "bulrush-initialize");
  assert.equal(code, 0, output);
  return output;
}

async function assertInitializedIn(kube: KubeServer, apiVersion: string): Promise<void> {
  const groups = new Set((await listCrds(kube)).map((crd) => (crd["spec"] as { group: string }).group));
  assert.deepEqual(groups, new Set([apiVersion.split("/")[0], "policy.networking.k8s.io"]));
  const [information] = await kube.admin.list(apiVersion, "ClusterInformation");
  assert.partialDeepStrictEqual(information?.["spec"], { datastoreReady: true });
  const tiers = (await kube.admin.list(apiVersion, "Tier")).map(({ metadata }) => metadata.name);
  assert.deepEqual(tiers, ["default", "kube-admin", "kube-baseline"]);
}

describe("initialize hook", { skip: skipWithoutKube() }, () => {
  test("on a new cluster", async (t) => {
    await using kube = await KubeServer.start();
    const tiers = find(readObjects("crds/projectcalico.org/tiers.yaml"), CRD, "tiers.projectcalico.org");
    const versionsOf = (crd: KubeObject): unknown => (crd["spec"] as { versions: unknown }).versions;
    const schema = { openAPIV3Schema: { type: "object", "x-kubernetes-preserve-unknown-fields": true } };
    const otherVersions = [{ name: "v3", served: true, storage: true, schema }];
    const applyOtherSchemaAs = async (manager: string): Promise<void> => {
      const path = `/apis/apiextensions.k8s.io/v1/customresourcedefinitions/tiers.projectcalico.org?force=true&fieldManager=${manager}`;
      const body = { ...tiers, spec: { ...(tiers["spec"] as object), versions: otherVersions } };
      assert.equal((await kube.admin.request("PATCH", path, body, "application/apply-patch+yaml")).status, 200);
    };

    await t.test("installs projectcalico.org/v3, which accepts the example policies", async () => {
      await initialize(kube);
      await assertInitializedIn(kube, CALICO_V3);
      for (const object of readObjects("examples/own-ports.yaml")) await kube.admin.dryRun(object);
    });

    await t.test("upgrades a CRD from an earlier release and keeps the cluster's identity", async () => {
      const information = await kube.admin.list(CALICO_V3, "ClusterInformation");
      await applyOtherSchemaAs("bulrush");
      await initialize(kube);
      assert.deepEqual(versionsOf(await kube.admin.get(tiers)), versionsOf(tiers));
      assert.deepEqual(await kube.admin.list(CALICO_V3, "ClusterInformation"), information);
    });

    await t.test("server-side apply still removes the addresses that were applied while nets was atomic", async () => {
      const [A, B, C] = ["192.0.2.1/32", "192.0.2.2/32", "192.0.2.3/32"];
      const apply = (path: string, manager: string, body: object) =>
        kube.admin.request("PATCH", `${path}?force=true&fieldManager=${manager}`, body, "application/apply-patch+yaml");
      const setOf = (name: string, nets: string[]): KubeObject => ({
        apiVersion: CALICO_V3,
        kind: "NetworkSet",
        metadata: { name, namespace: "default" },
        spec: { nets },
      });
      const applySet = (name: string, manager: string, nets: string[]) =>
        apply(`/apis/${CALICO_V3}/namespaces/default/networksets/${name}`, manager, setOf(name, nets));
      const netsOf = async (name: string): Promise<unknown> =>
        fieldsOf((await kube.admin.get(setOf(name, [])))["spec"])["nets"];
      const [crd] = readObjects("crds/projectcalico.org/networksets.yaml");
      const atomic = JSON.parse(
        JSON.stringify(crd).replace('"x-kubernetes-list-type":"set"', '"x-kubernetes-list-type":"atomic"'),
      ) as object;
      await apply(
        "/apis/apiextensions.k8s.io/v1/customresourcedefinitions/networksets.projectcalico.org",
        "bulrush",
        atomic,
      );
      await waitFor("a duplicate is accepted", async () => (await applySet("twice", "flux", [A, A, B])).status < 300);
      await applySet("feed", "flux", [A, B]);

      const many = Array.from({ length: 44_000 }, (_, i) => `10.100.${i >> 8}.${i & 255}/32`);
      assert.equal((await applySet("large", "flux", many)).status, 201);
      await assert.rejects(
        initialize(kube),
        /Too large for server-side apply after this upgrade: NetworkSet default\/large/,
      );
      assert.equal((await applySet("large", "flux", many.slice(0, 10))).status, 200);

      assert.doesNotMatch(await initialize(kube), /Cannot record/);
      assert.deepEqual(await netsOf("twice"), [A, A, B]);
      for (const name of ["feed", "twice"]) {
        await applySet(name, "flux", [B]);
        assert.deepEqual(await netsOf(name), [B], name);
      }
      await applySet("feed", "other", [C]);
      assert.deepEqual(await netsOf("feed"), [B, C]);

      // Without the hook, as with the plain manifests, the entries have no owner.
      await kube.admin.patch(setOf("feed", []), { metadata: { managedFields: [{}] } });
      const manifest = JSON.stringify(setOf("feed", [C]));
      assert.equal((await runCli(["apply", "-f", "-"], manifest, { KUBECONFIG: kube.kubeconfig })).err, "");
      assert.deepEqual(await netsOf("feed"), [C]);
    });

    await t.test("policies can be listed by their tier", async () => {
      for (const plural of [
        "networkpolicies",
        "globalnetworkpolicies",
        "stagednetworkpolicies",
        "stagedglobalnetworkpolicies",
      ]) {
        const list = () => kube.admin.request("GET", `/apis/${CALICO_V3}/${plural}?fieldSelector=spec.tier=default`);
        await waitFor(`the watch cache of ${plural} has started`, async () => (await list()).status !== 429);
        assert.equal((await list()).status, IS_OLDEST_PLATFORM ? 400 : 200, plural);
      }
    });

    await t.test("keeps a CRD that Calico has taken over", async () => {
      await applyOtherSchemaAs("operator");
      await initialize(kube);
      assert.deepEqual(versionsOf(await kube.admin.get(tiers)), otherVersions);
    });

    await t.test("rejects an empty API group while the other group contains policies", async () => {
      const policy = { kind: "NetworkPolicy", metadata: { name: "deny", namespace: "kube-system" }, spec: {} };
      await kube.admin.create({ apiVersion: CALICO_V3, ...policy });
      const refusal = /policies are stored in projectcalico.org\/v3.*crds.apiGroup/;
      await assert.rejects(initialize(kube, `--set=crds.apiGroup=${CALICO_CRD_V1}`), refusal);
      await assertInitializedIn(kube, CALICO_V3);
      await kube.admin.installCrds(join(DEPLOY, "crds", "crd.projectcalico.org"));
      await assert.rejects(initialize(kube, `--set=crds.apiGroup=${CALICO_CRD_V1}`), refusal);
      await initialize(kube);
      assert.deepEqual(await kube.admin.list(CALICO_CRD_V1, "ClusterInformation"), []);
      await initialize(kube, `--set=crds.apiGroup=${CALICO_V3}`);
    });
  });

  test("on a cluster of Calico 2.6", async (t) => {
    await using kube = await KubeServer.start();
    const apiVersion = CALICO_CRD_V1;
    const legacy = {
      GlobalFelixConfig: {
        CalicoVersion: "v2.6.12",
        ClusterGUID: "0123456789abcdef0123456789abcdef",
        ClusterType: "k8s,bgp",
        IpInIpEnabled: "true",
        IpInIpMtu: "invalid, but already replaced",
        InterfacePrefix: "cali,tap",
        LogSeverityScreen: "info",
        LogFilePath: "none",
        ReportingIntervalSecs: "0",
        IptablesRefreshInterval: "1.5",
        IptablesLockProbeIntervalMillis: "50",
        IptablesMarkMask: "0xff000000",
        FailsafeInboundHostPorts: "22, udp:68",
        FailsafeOutboundHostPorts: "none",
        Retired: "1",
      },
      GlobalBGPConfig: { AsNumber: "many", NodeMeshEnabled: "false", LogLevel: "debug" },
    };
    const object = (kind: string, name = "default"): KubeObject => ({ apiVersion, kind, metadata: { name } });
    const specOf = async (kind: string): Promise<unknown> => (await kube.admin.get(object(kind)))["spec"];
    const list = (...kinds: string[]) => Promise.all(kinds.map((kind) => kube.admin.list(apiVersion, kind)));
    const converted = () => list("FelixConfiguration", "BGPConfiguration", "ClusterInformation");
    for (const kind of ["GlobalFelixConfig", "GlobalBGPConfig", "IPPool"])
      await kube.admin.create(minimalCrd("crd.projectcalico.org", kind, "Cluster"));
    for (const crd of readObjects("crds/crd.projectcalico.org/globalnetworkpolicies.yaml"))
      await kube.admin.create(crd);
    for (const [kind, settings] of Object.entries(legacy))
      for (const [name, value] of Object.entries(settings))
        await waitFor(() => kube.admin.create({ ...object(kind, name.toLowerCase()), spec: { name, value } }));

    await t.test("names an invalid value and writes no resource", async () => {
      await assert.rejects(initialize(kube), /IpInIpMtu=.*spec.ipipMTU of FelixConfiguration default/);
      await kube.admin.create({ ...object("FelixConfiguration"), spec: { ipipMTU: 1400 } });
      // The API server refuses lists until it has cached a new CRD.
      const before = await waitFor(converted);
      await assert.rejects(initialize(kube), /AsNumber="many"/);
      assert.deepEqual(await converted(), before);
    });

    await t.test("converts the settings, and keeps existing fields and the old objects", async () => {
      await kube.admin.patch(object("GlobalBGPConfig", "asnumber"), { spec: { value: "1.10" } });
      const before = await list(...Object.keys(legacy));
      assert.deepEqual((await initialize(kube)).match(/Skipped "\w+"/g), ['Skipped "Retired"']);
      await assertInitializedIn(kube, apiVersion);
      assert.partialDeepStrictEqual(await specOf("FelixConfiguration"), {
        ipipEnabled: true,
        ipipMTU: 1400,
        interfacePrefix: "cali,tap",
        logSeverityScreen: "INFO",
        logFilePath: "none",
        reportingInterval: "0s",
        iptablesRefreshInterval: "1.5s",
        iptablesLockProbeInterval: "50ms",
        iptablesMarkMask: 0xff00_0000,
        failsafeInboundHostPorts: [
          { protocol: "tcp", port: 22 },
          { protocol: "udp", port: 68 },
        ],
        failsafeOutboundHostPorts: [],
      });
      assert.deepEqual(await specOf("BGPConfiguration"), {
        asNumber: 65_546,
        nodeToNodeMeshEnabled: false,
        logSeverityScreen: "Debug",
      });
      assert.partialDeepStrictEqual(await specOf("ClusterInformation"), {
        clusterGUID: legacy.GlobalFelixConfig.ClusterGUID,
        clusterType: "k8s,bgp,kdd",
      });
      assert.deepEqual(await list(...Object.keys(legacy)), before);
    });

    await t.test("undoes no later edit or deletion when it runs again", async () => {
      await kube.admin.patch(object("FelixConfiguration"), { spec: { ipipEnabled: false, interfacePrefix: null } });
      await kube.admin.delete(object("BGPConfiguration"));
      const before = await converted();
      await initialize(kube);
      assert.deepEqual(await converted(), before);
    });
  });

  for (const apiVersion of [CALICO_CRD_V1, CALICO_V3]) {
    test(`installs missing ${apiVersion} CRDs without changing existing CRDs or adding the other group`, async () => {
      await using kube = await KubeServer.start();
      const [group = ""] = apiVersion.split("/");
      const existing: KubeObject[] = [];
      for (const plural of ["globalnetworkpolicies", "clusterinformations"])
        for (const crd of readObjects(`crds/${group}/${plural}.yaml`)) {
          const created = await kube.admin.create(crd);
          existing.push(await kube.admin.patch(created, { spec: { names: { categories: ["calico"] } } }));
        }
      await initialize(kube);
      await assertInitializedIn(kube, apiVersion);
      for (const crd of existing) assert.deepEqual((await kube.admin.get(crd))["spec"], crd["spec"]);
    });
  }
});
