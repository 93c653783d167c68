import assert from "node:assert/strict";
import { test } from "node:test";
import { applyDefaults, CALICO_V3, type LabelMap } from "@bulrush/model";
import { convertResources } from "../store/convert-resources.ts";

const labels = {
  app: "web",
  "pcns.kubernetes.io/metadata.name": "forged",
  "pcsa.role": "forged",
  "projectcalico.org/namespace": "forged",
  "projectcalico.org/orchestrator": "forged",
  "projectcalico.org/serviceaccount": "forged",
};
const namespace = "guest";
const ENDPOINT = { node: "n", orchestrator: "k8s", pod: "p", endpoint: "eth0", interfaceName: "cali1" };

for (const [kind, metadata, fields] of [
  ["NetworkSet", { namespace }, { spec: { nets: ["0.0.0.0/0"] } }],
  ["GlobalNetworkSet", {}, { spec: { nets: ["0.0.0.0/0"] } }],
  ["HostEndpoint", {}, { spec: { node: "n", interfaceName: "eth0" } }],
  ["WorkloadEndpoint", { namespace, name: "n-k8s-p-eth0" }, { spec: { ...ENDPOINT, ipNetworks: ["10.0.0.1/32"] } }],
  ["Pod", { namespace }, { apiVersion: "v1", spec: { nodeName: "n" }, status: { podIP: "10.0.0.1" } }],
] as const)
  test(`a ${kind} cannot set reserved labels`, () => {
    const { updates } = convertResources([
      applyDefaults({ apiVersion: CALICO_V3, kind, metadata: { name: "x", labels, ...metadata }, ...fields }),
    ]);
    const value = updates.find(({ key }) => /Endpoint|NetworkSet/.test(key.type))?.value as { labels: LabelMap };
    assert.equal(value.labels.get("app"), "web");
    assert.deepEqual(
      [...value.labels].filter(([, text]) => text === "forged"),
      [],
    );
  });
