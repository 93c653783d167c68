/** Checks on a real kube-apiserver that the chart's ClusterRole is sufficient for Typha and every syncer. */
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { systemClock } from "@bulrush/base";
import { createSyncer, datastoreConfigFromEnvironment, openDatastore } from "@bulrush/datastore";
import { CALICO_CRD_V1, CALICO_V3 } from "@bulrush/model";
import { SYNCER_TYPES } from "@bulrush/proto";
import { waitFor } from "@bulrush/testkit";
import { skipWithoutKube } from "../../harness/kube/binaries.ts";
import type { KubeObject } from "../../harness/kube/kube-admin.ts";
import { putObject } from "../../harness/lab/kubernetes-store.ts";
import { KubeServer } from "../../harness/kube/kube-server.ts";
import { minimalCrd } from "../../harness/kube/minimal-crd.ts";
import { AuditLog } from "./audit-log.ts";
import { ShippedRole } from "../../harness/kube/shipped-role.ts";
import { TyphaProcess } from "../../harness/typha-process.ts";
import { CRDS } from "../../harness/paths.ts";

const READ_VERBS = ["get", "list", "watch"];

const ADMIN_POLICY_CRDS = ["AdminNetworkPolicy", "BaselineAdminNetworkPolicy"].map((kind) =>
  minimalCrd("policy.networking.k8s.io", kind, "Cluster", "v1alpha1"),
);
const GLOBAL_CONFIG_CRD = minimalCrd("crd.projectcalico.org", "GlobalFelixConfig", "Cluster");

/** Returns one sample object per kind that Typha watches, with its expected sync path, or "" to skip that check. */
function sampleObjects(apiVersion: string): readonly (readonly [object: KubeObject, path: string])[] {
  const v3 = "/calico/resources/v3/projectcalico.org";
  const calico = (kind: string, name: string, spec: unknown, namespace?: string): KubeObject => ({
    apiVersion,
    kind,
    metadata: { name, ...(namespace !== undefined && { namespace }) },
    spec,
  });
  const native = (kind: string, name: string, fields: object = {}, namespace?: string, version = "v1"): KubeObject => ({
    apiVersion: version,
    kind,
    metadata: { name, ...(namespace !== undefined && { namespace }) },
    ...fields,
  });
  const ns = "role";
  const pod = {
    spec: { nodeName: "n1", containers: [{ name: "c", image: "registry.invalid/none" }] },
    status: { podIP: "10.65.0.8", podIPs: [{ ip: "10.65.0.8" }] },
  };
  const service = { spec: { clusterIP: "None", ports: [{ port: 80 }] } };
  // Typha serves a slice only while a rule names its Service.
  const toService = { egress: [{ action: "Allow", destination: { services: { name: "s", namespace: ns } } }] };
  const slice = {
    metadata: { name: "e", namespace: ns, labels: { "kubernetes.io/service-name": "s" } },
    addressType: "IPv4",
    endpoints: [{ addresses: ["10.65.0.9"] }],
    ports: [],
  };
  return [
    [native("Namespace", ns), `/calico/v1/policy/profile/kns.${ns}/rules`],
    [native("ServiceAccount", "sa", {}, ns), `/calico/v1/policy/profile/ksa.${ns}.sa/rules`],
    [native("Node", "n1"), `${v3}/nodes/n1`],
    [native("Pod", "p", pod, ns), `/calico/v1/host/n1/workload/k8s/${ns}%2fp/endpoint/eth0`],
    [native("Service", "s", service, ns), `${v3}/kubernetesservices/${ns}/s`],
    [native("EndpointSlice", "e", slice, ns, "discovery.k8s.io/v1"), `${v3}/kubernetesendpointslices/${ns}/e`],
    [
      native("NetworkPolicy", "k", { spec: { podSelector: {} } }, ns, "networking.k8s.io/v1"),
      `/calico/v1/policy/KubernetesNetworkPolicy/${ns}/k`,
    ],
    [
      native(
        "ClusterNetworkPolicy",
        "c",
        {
          spec: {
            tier: "Admin",
            priority: 5,
            subject: { namespaces: {} },
            ingress: [{ action: "Deny", from: [{ namespaces: {} }] }],
          },
        },
        undefined,
        "policy.networking.k8s.io/v1alpha2",
      ),
      "/calico/v1/policy/KubernetesClusterNetworkPolicy//c",
    ],
    [calico("ClusterInformation", "default", { calicoVersion: "v3.32.0" }), "/calico/v1/config/CalicoVersion"],
    [calico("FelixConfiguration", "default", { logSeverityScreen: "Info" }), "/calico/v1/config/LogSeverityScreen"],
    [calico("GlobalNetworkPolicy", "g", toService), "/calico/v1/policy/GlobalNetworkPolicy//g"],
    [calico("NetworkPolicy", "n", { selector: "all()" }, ns), `/calico/v1/policy/NetworkPolicy/${ns}/n`],
    [calico("StagedGlobalNetworkPolicy", "g", { selector: "all()" }), "/calico/v1/policy/StagedGlobalNetworkPolicy//g"],
    [calico("StagedNetworkPolicy", "n", { selector: "all()" }, ns), `/calico/v1/policy/StagedNetworkPolicy/${ns}/n`],
    [
      calico("StagedKubernetesNetworkPolicy", "n", { podSelector: {} }, ns),
      `/calico/v1/policy/StagedKubernetesNetworkPolicy/${ns}/n`,
    ],
    [calico("Tier", "t", { order: 5 }), "/calico/v1/policy/tier/t/metadata"],
    [calico("GlobalNetworkSet", "g", { nets: ["10.1.0.0/16"] }), "/calico/v1/netset/g"],
    [calico("NetworkSet", "n", { nets: ["10.1.0.0/16"] }, ns), `/calico/v1/netset/${ns}%2fn`],
    [calico("IPPool", "i", { cidr: "10.65.0.0/16" }), "/calico/v1/ipam/v4/pool/10.65.0.0-16"],
    [calico("HostEndpoint", "h", { node: "n1", interfaceName: "eth0" }), "/calico/v1/host/n1/endpoint/h"],
    [calico("BGPConfiguration", "default", { asNumber: 64512 }), `${v3}/bgpconfigurations/default`],
    [calico("BGPPeer", "b", { peerIP: "10.0.0.9", asNumber: 64512 }), `${v3}/bgppeers/b`],
    [
      calico("IPAMBlock", "10-65-0-0-26", {
        cidr: "10.65.0.0/26",
        affinity: "host:n1",
        allocations: [],
        unallocated: [],
        attributes: [],
      }),
      "/calico/ipam/v2/assignment/ipv4/block/10.65.0.0-26",
    ],
  ];
}

for (const apiVersion of [CALICO_CRD_V1, CALICO_V3]) {
  describe(`bulrush-typha with the chart's ClusterRole and ${apiVersion} CRDs`, { skip: skipWithoutKube() }, () => {
    let kube: KubeServer;
    let audit: AuditLog;
    let role: ShippedRole;
    let kubeconfig: string;

    before(async () => {
      audit = new AuditLog();
      kube = await KubeServer.start({ extraArgs: audit.args });
      await kube.admin.installCrds(join(CRDS, apiVersion.split("/")[0] ?? ""));
      await kube.admin.installCrds(join(CRDS, "policy.networking.k8s.io"));
      for (const crd of ADMIN_POLICY_CRDS) await kube.admin.create(crd);
      role = await ShippedRole.install(kube.admin);
      kubeconfig = kube.kubeconfigFor("typha", role.token);
    });
    after(async () => {
      await kube.stop();
      audit.remove();
    });

    test("the role grants only get, list and watch, with no wildcards, subresources, Secrets or non-resource URLs", () => {
      assert.ok(role.rules.length > 5);
      for (const { apiGroups = [], resources = [], nonResourceURLs, verbs } of role.rules) {
        assert.deepEqual(verbs, READ_VERBS);
        assert.ok(![...apiGroups, ...resources].includes("*"), JSON.stringify(resources));
        assert.ok(!resources.some((resource) => resource.includes("/") || resource === "secrets"));
        assert.equal(nonResourceURLs, undefined);
      }
    });

    test("Typha attempts no writes with InitializeDatastore=never", async () => {
      const typha = await TyphaProcess.start({ kubeconfig, env: { TYPHA_INITIALIZEDATASTORE: "never" } });
      try {
        await typha.until("Typha reports that ClusterInformation is missing", async () => {
          assert.match((await typha.readiness()).text, /NOT READY .*DATASTORE_NOT_INITIALIZED/);
          assert.equal(typha.statuses.at(-1), "in-sync");
        });
        const requests = audit.requestsOf("default", "bulrush-typha");
        assert.ok(requests.some(({ verb, resource }) => verb === "watch" && resource === "tiers"));
        const unexpected = requests.filter(({ verb, status }) => !READ_VERBS.includes(verb) || status === 403);
        assert.deepEqual(unexpected, []);
      } finally {
        await typha.stop();
      }
    });

    if (apiVersion === CALICO_CRD_V1) {
      test("detects legacy Calico v1 data instead of treating the datastore as empty", async () => {
        await kube.admin.create(GLOBAL_CONFIG_CRD);
        const config: KubeObject = {
          apiVersion,
          kind: "GlobalFelixConfig",
          metadata: { name: "calicoversion" },
          spec: { name: "CalicoVersion", value: "v2.6.12" },
        };
        await waitFor(() => kube.admin.create(config));
        const typha = await TyphaProcess.start({ kubeconfig });
        try {
          await typha.until("Typha reports legacy v1 data", async () => {
            assert.match((await typha.readiness()).text, /NOT READY .*v2\.6\.12.*DATASTORE_LEGACY_DATA/);
          });
          assert.equal(typha.state.size, 0);
          await kube.admin.delete(GLOBAL_CONFIG_CRD);
          await typha.until("Typha continues startup after the legacy data is removed", async () => {
            assert.match((await typha.readiness()).text, /DATASTORE_NOT_INITIALIZED/);
          });
        } finally {
          await typha.stop();
        }
      });
    }

    test("Typha syncs and watches every kind without write permissions", async () => {
      const typha = await TyphaProcess.start({ kubeconfig });
      try {
        // The datastore is not initialized, and Typha lacks the permissions to initialize it.
        await typha.until("Typha reports that ClusterInformation is missing", async () => {
          const { ready, text } = await typha.readiness();
          assert.equal(ready, false);
          assert.match(text, /DATASTORE_NOT_INITIALIZED/);
          assert.equal(typha.statuses.at(-1), "in-sync");
        });
        for (const [object, path] of sampleObjects(apiVersion)) {
          assert.ok(path === "" || !typha.state.has(path), `${path} existed before its object was created`);
          await putObject(kube.admin, object);
        }
        await typha.until("Typha serves an object of every kind", async () => {
          assert.deepEqual(
            sampleObjects(apiVersion).flatMap(([, path]) => (path === "" || typha.state.has(path) ? [] : [path])),
            [],
          );
          const { ready, text } = await typha.readiness();
          assert.ok(ready, text);
          assert.match(text, /^felix-cache .*in sync, \d+ keys$/m);
        });
        assert.deepEqual(typha.deleted, []);
        const inSync = await typha.metrics("bulrush_typha_kind_in_sync");
        assert.ok(inSync.length >= 23, String(inSync.length));
        for (const line of inSync) assert.match(line, / 1$/);
        assert.deepEqual(await typha.metrics("bulrush_typha_kind_degraded"), []);
        assert.equal(await typha.stop(), 0);
      } finally {
        await typha.stop();
      }
    });

    test("connects through a CalicoAPIConfig file with a token or an inline kubeconfig", async () => {
      const clock = systemClock({ keepAlive: true });
      const caFile = join(kube.directory, "api-config-ca.pem");
      writeFileSync(caFile, kube.files.caPem);
      for (const spec of [
        { k8sAPIEndpoint: kube.url, k8sAPIToken: role.token, k8sCAFile: caFile },
        { datastoreType: "kubernetes", kubeconfigInline: readFileSync(kubeconfig, "utf8") },
      ]) {
        const file = join(kube.directory, "calicoctl.cfg");
        writeFileSync(file, JSON.stringify({ apiVersion: CALICO_V3, kind: "CalicoAPIConfig", metadata: {}, spec }));
        const config = datastoreConfigFromEnvironment({ BULRUSH_DATASTORE_CONFIG: file, KUBECONFIG: "/nowhere" });
        const driver = await openDatastore(config, { clock });
        await driver.probe("Tier", AbortSignal.timeout(30_000));
        await driver.close();
      }
    });

    for (const type of SYNCER_TYPES) {
      test(`the ${type} syncer can read all of its kinds`, async () => {
        const clock = systemClock({ keepAlive: true });
        const driver = await openDatastore({ type: "kubernetes", kubeconfig: [kubeconfig], qps: 100 }, { clock });
        const inSync = Promise.withResolvers<void>();
        const syncer = createSyncer(type, {
          driver,
          clock,
          callbacks: {
            onStatusUpdated: (status) => (status === "in-sync" ? inSync.resolve() : undefined),
            onUpdates: () => undefined,
          },
        });
        try {
          syncer.start();
          await inSync.promise;
          for (const { kind, status, reason } of syncer.report())
            assert.deepEqual([kind, status, reason], [kind, "in-sync", undefined]);
        } finally {
          await syncer.stop();
          await driver.close();
        }
      });
    }

    test("the audit log shows a watch for every granted resource and no successful write", () => {
      const requests = audit.requestsOf("default", "bulrush-typha");
      const group = apiVersion.split("/")[0] ?? "";
      const otherGroup = apiVersion === CALICO_V3 ? "crd.projectcalico.org" : "projectcalico.org";
      for (const { apiGroups = [], resources = [] } of role.rules) {
        if (apiGroups.includes(otherGroup)) continue;
        for (const resource of resources) {
          if (resource === "globalconfigs" || resource === "globalfelixconfigs") continue;
          const matching = requests.filter(
            (request) => apiGroups.includes(request.group) && request.resource === resource,
          );
          const verbs = new Set(matching.filter(({ status }) => status === 200).map(({ verb }) => verb));
          assert.ok(verbs.has("watch"), `${resource}: ${JSON.stringify(matching)}`);
        }
      }
      // The only forbidden requests must be Typha's harmless attempts to initialize the datastore at startup.
      const forbidden = requests.filter(({ status }) => status === 403);
      for (const { verb, group: requestGroup, resource } of forbidden)
        assert.ok(
          verb === "create" && requestGroup === group && ["clusterinformations", "tiers"].includes(resource),
          resource,
        );
      const writes = requests.filter(({ verb, status }) => !READ_VERBS.includes(verb) && status < 400);
      assert.deepEqual(writes, []);
    });
  });
}
