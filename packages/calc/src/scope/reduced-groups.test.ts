import assert from "node:assert/strict";
import { test } from "node:test";
import { setOrDelete } from "@bulrush/base";
import { formatKey, NAMESPACE_LABEL, parseKey, type PeerGroup } from "@bulrush/model";
import { labelMap, policy, workload } from "../testing/fixtures.ts";
import { HOST, type KV } from "../testing/harness.ts";
import { ScopeIndex } from "./scope-index.ts";

const pod = (app: string, net: string, namespace = "shop"): KV =>
  workload(net, { labels: labelMap({ app, version: "1", [NAMESPACE_LABEL]: namespace }), ipv4_nets: [net] }, "remote");
const SERVICE = {
  key: { type: "Resource", kind: "KubernetesService", namespace: "shop", name: "web" },
  value: { spec: { clusterIP: "10.96.0.1", selector: { app: "web" } } },
} as const;
const NETWORKS = {
  "an IP pool": { key: { type: "IPPool", cidr: "10.1.0.0/24" }, value: { cidr: "10.1.0.0/24" } },
  "a Node's pod CIDR": {
    key: { type: "Resource", kind: "Node", namespace: "", name: "remote" },
    value: { metadata: { name: "remote" }, status: { podCIDRs: ["10.1.0.0/24"] } },
  },
} as const;

for (const [name, network] of Object.entries(NETWORKS))
  test(`a rule with domain names needs only the pods behind a Service or outside ${name}`, () => {
    const index = new ScopeIndex();
    const groups = new Map<string, PeerGroup>();
    const subscription = index.subscribe(HOST, (part) => {
      for (const { path, value } of [part].flat())
        if (parseKey(path)?.type === "PeerGroup") setOrDelete(groups, path, value as PeerGroup | undefined);
    });
    subscription.request({ allPeers: false, namespaces: [] });
    const labelsAfter = (...kvs: { key: KV["key"]; value?: unknown }[]): unknown => {
      index.apply(
        kvs.map(({ key, value }) => ({
          key,
          path: formatKey(key),
          value: value as KV["value"],
          revision: "1",
          updateType: "unknown",
        })),
      );
      return Object.fromEntries(groups.values().map(({ labels, nets }) => [nets.join(), [...labels.keys()]]));
    };
    const [web, job, foreign, outside] = ["10.1.0.1/32", "10.1.0.2/32", "10.1.0.3/32", "10.2.0.1/32"] as const;
    const pods = [pod("web", web), pod("job", job), pod("web", foreign, "other"), pod("vm", outside)];
    const rule = policy("p", { outbound_rules: [{ action: "allow", dst_domains: ["example.com"] }] });
    assert.deepEqual(labelsAfter(workload("local", {}), network, SERVICE, ...pods), {});
    assert.deepEqual(labelsAfter(rule), { [web]: ["app", NAMESPACE_LABEL], [outside]: [] });
    assert.deepEqual(labelsAfter({ key: SERVICE.key }), { [outside]: [] });
    assert.deepEqual(labelsAfter({ key: network.key }), { [web]: [], [job]: [], [foreign]: [], [outside]: [] });
    assert.deepEqual(labelsAfter(network), { [outside]: [] });
    assert.deepEqual(labelsAfter({ key: rule.key }), {});
  });
