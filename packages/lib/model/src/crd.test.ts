import assert from "node:assert/strict";
import { test } from "node:test";
import { customResourceDefinitions, withoutAddressRules } from "./crd.ts";
import { KINDS as REGISTRY } from "./v3/kind.ts";

/** The expected CRDs as "Kind plural [namespaced]". An asterisk marks a kind with a status subresource. */
const KINDS = `
BGPConfiguration bgpconfigurations | BGPFilter bgpfilters | BGPPeer bgppeers | ClusterInformation clusterinformations
FelixConfiguration felixconfigurations | HostEndpoint hostendpoints | IPPool* ippools | IPReservation ipreservations
GlobalNetworkSet globalnetworksets | KubeControllersConfiguration* kubecontrollersconfigurations | Tier* tiers
GlobalNetworkPolicy globalnetworkpolicies | StagedGlobalNetworkPolicy stagedglobalnetworkpolicies
CalicoNodeStatus* caliconodestatuses | BlockAffinity blockaffinities | IPAMBlock ipamblocks | IPAMHandle ipamhandles
NetworkPolicy networkpolicies namespaced | StagedNetworkPolicy stagednetworkpolicies namespaced
StagedKubernetesNetworkPolicy stagedkubernetesnetworkpolicies namespaced | NetworkSet networksets namespaced`
  .trim()
  .split(/\s*[|\n]\s*/);

function summarizeCrds(version: string): string[] {
  return customResourceDefinitions()
    .filter(({ apiVersion }) => apiVersion === version)
    .map(({ manifest: { spec } }) => {
      const status = spec.versions[0]?.subresources ? "*" : "";
      return `${spec.names.kind}${status} ${spec.names.plural}${spec.scope === "Namespaced" ? " namespaced" : ""}`;
    })
    .sort();
}

test("every stored kind has a CRD in both groups", () => {
  assert.deepEqual(summarizeCrds("crd.projectcalico.org/v1"), [...KINDS, "IPAMConfig ipamconfigs"].sort());
  assert.deepEqual(summarizeCrds("projectcalico.org/v3"), [...KINDS, "IPAMConfiguration ipamconfigurations"].sort());
  assert.deepEqual(summarizeCrds("policy.networking.k8s.io/v1alpha2"), [
    "ClusterNetworkPolicy* clusternetworkpolicies",
  ]);
});

test("each short name refers to only one datastore kind", () => {
  const lists = new Map<string, string>();
  for (const { aliases = [], crd, listedAs } of REGISTRY) {
    for (const name of [...aliases, ...(crd?.shortNames ?? [])]) {
      assert.equal(lists.get(name) ?? listedAs, listedAs, name);
      lists.set(name, listedAs);
    }
  }
});

test("the CRDs for Kubernetes 1.30 call no IP or CIDR function, and keep their other rules", () => {
  const text = JSON.stringify(customResourceDefinitions().map(({ manifest }) => withoutAddressRules(manifest)));
  assert.doesNotMatch(text, /(?:ip|cidr|masked|family|prefixLength)\(/i);
  assert.match(text, /self\.cidr == oldSelf\.cidr/);
});
