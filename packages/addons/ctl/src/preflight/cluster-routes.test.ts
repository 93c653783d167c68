import assert from "node:assert/strict";
import { test } from "node:test";
import { V3 } from "@bulrush/analysis/testing";
import { runCli } from "../testing/run-cli.ts";
import type { CheckResult } from "./finding.ts";

const calico = (kind: string, spec: object) => ({ apiVersion: V3, kind, metadata: { name: "default" }, spec });
const POOL = calico("IPPool", { cidr: "10.65.0.0/16", ipipMode: "Always" });
const version = (calicoVersion: string) => calico("ClusterInformation", { calicoVersion });
const mode = (programClusterRoutes: string) => calico("FelixConfiguration", { programClusterRoutes });
const list = (...items: object[]): string => JSON.stringify({ apiVersion: "v1", kind: "List", items });

for (const [title, items, expected] of [
  ["Calico 3.32", [POOL, version("v3.32.1")], /^pass Calico is v3.32.1.* the agent uses Disabled$/],
  ["Calico 3.33", [POOL, version("v3.33.0")], /^pass .* the agent uses EnabledIPIPOnly$/],
  ["a configured value", [POOL, version("v3.31.0"), mode("Enabled")], /^pass .* the agent uses Enabled$/],
  ["a value that Felix ignores", [POOL, version("v3.31.0"), mode("EnabledIPIPOnly")], /^fail .* compete with BIRD/],
  ["an unknown version", [POOL, version("master")], /^warn Calico's version is unknown/],
  ["an unknown version without IPIP", [version("master")], /^pass Calico's version is unknown; no IPPool uses IPIP$/],
] as const)
  test(`preflight reports who programs IPIP routes with ${title}`, async () => {
    const { out } = await runCli(["preflight", "-f", "-", "-o", "json"], list(...items));
    const result = (JSON.parse(out) as CheckResult[]).find(({ check }) => check === "cluster-routes");
    assert.match(`${result?.status} ${result?.message}`, expected);
  });

for (const value of ["Enabled", "Disabled", "EnabledIPIPOnly", "EnabledNoEncapOnly"])
  test(`the address of tunl0 reaches the NAT rules when programClusterRoutes is ${value}`, async () => {
    const annotations = {
      "projectcalico.org/IPv4Address": "192.0.2.1/24",
      "projectcalico.org/IPv4IPIPTunnelAddr": "10.65.1.0",
    };
    const node = { apiVersion: "v1", kind: "Node", metadata: { name: "a", annotations } };
    const block = {
      cidr: "10.65.1.0/31",
      affinity: "host:a",
      allocations: [0, null],
      unallocated: [1],
      attributes: [{ secondary: { node: "a" } }],
    };
    const blocks = { ...calico("IPAMBlock", block), metadata: { name: "10-65-1-0-31" } };
    const { err, out } = await runCli(
      ["debug", "render", "-f", "-", "--hostname", "a"],
      list(POOL, mode(value), node, blocks),
    );
    assert.match(out, /oifname "tunl0" .*masquerade/, err);
  });
