import assert from "node:assert/strict";
import { test } from "node:test";
import { WorkloadEndpoints } from "../../../core/workload-endpoints.ts";
import { Interfaces } from "../../../kernel/interfaces.ts";
import { chainKey } from "../../../kernel/nftables/references.ts";
import { testConfig } from "../../../testing/config.ts";
import { workload } from "../../../testing/messages.ts";
import { RulesetManagers } from "./ruleset-managers.ts";

test("empties the shared DSCP and floating IP chains if the kernel rejects them", () => {
  const endpoints = new WorkloadEndpoints();
  const config = testConfig({ FloatingIPs: "Enabled" });
  const managers = new RulesetManagers({ config, endpoints, interfaces: new Interfaces(), log: () => undefined });
  endpoints.onUpdate(
    workload("a", {
      ipv4_nets: ["10.65.0.2/32"],
      ipv4_nat: [{ int_ip: "10.65.0.2", ext_ip: "192.0.2.1" }],
      qos_policies: [{ destination: "", dscp: 8 }],
    }),
  );
  managers.completeDeferredWork();
  const table = managers.tables.get(4) ?? assert.fail();
  const names = ["mangle-cali-egress-dscp", "nat-cali-fip-dnat", "nat-cali-fip-snat"];
  const ruleCounts = () => names.map((name) => table.state().chains.get(name)?.rules.length);
  assert.deepEqual(ruleCounts(), [1, 1, 1]);
  table.failClosed(new Map(names.map((name) => [chainKey(name), "EINVAL"])));
  assert.deepEqual(ruleCounts(), [0, 0, 0]);
  assert.deepEqual([...managers.failures().keys()].sort(), ["DSCP marking", "floating IPs"]);
});
