import assert from "node:assert/strict";
import { test } from "node:test";
import type { HostMetadataUpdate } from "@bulrush/proto";
import { createCidrTest } from "../policy/render/without-overlaps.ts";
import { clusterRanges } from "./cluster-ranges.ts";

const DESTINATIONS = ["10.1.2.3", "100.64.0.1", "169.254.169.254", "198.51.100.1", "2001:db8:1::1"];

function node(hostname: string, ipv4_addr: string, ...pod_cidrs: string[]): HostMetadataUpdate {
  return { msg: "HostMetadataUpdate", hostname, ipv4_addr, ipv6_addr: "", asnumber: "", pod_cidrs };
}

/** Returns the destinations that may be in the cluster, as node "a" sees it. */
function inCluster(nodes: HostMetadataUpdate[], ...podAddresses: string[]): string[] {
  return DESTINATIONS.filter(createCidrTest(clusterRanges({ hostname: "a", nodes, pools: [], podAddresses })));
}

const A = node("a", "192.168.0.1/24", "10.1.1.0/24");
const B = node("b", "192.168.0.2/24", "10.1.2.0/24");

test("a cluster whose pods are in their pod CIDRs consists of those and the nodes", () => {
  assert.deepEqual(inCluster([A, B], "10.1.1.5"), ["10.1.2.3"]);
  assert.deepEqual(inCluster([A, node("c", "198.51.100.1/24", "10.1.3.0/24")], "10.1.1.5"), ["198.51.100.1"]);
});

test("a private cluster that lacks or ignores pod CIDRs excludes the internet and the metadata server", () => {
  assert.deepEqual(inCluster([A, node("b", "192.168.0.2/24")], "10.1.1.5"), ["10.1.2.3", "100.64.0.1"]);
  assert.deepEqual(inCluster([A, B], "192.168.0.77"), ["10.1.2.3", "100.64.0.1"]);
});

test("without pod CIDRs, a node or pod with a public address makes its whole IP family count", () => {
  assert.deepEqual(inCluster([node("a", "203.0.113.1/24")], "10.1.1.5"), DESTINATIONS.slice(0, 4));
  assert.deepEqual(inCluster([node("a", "")], "2001:db8::5"), ["10.1.2.3", "100.64.0.1", "2001:db8:1::1"]);
});
