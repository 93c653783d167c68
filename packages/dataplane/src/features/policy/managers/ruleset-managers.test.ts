import assert from "node:assert/strict";
import { test } from "node:test";
import { WorkloadEndpoints } from "../../../core/workload-endpoints.ts";
import { Interfaces } from "../../../kernel/interfaces.ts";
import { chainKey } from "../../../kernel/nftables/references.ts";
import { testConfig } from "../../../testing/config.ts";
import { workload } from "../../../testing/messages.ts";
import { RulesetManagers } from "./ruleset-managers.ts";

test("empties the shared DSCP chain if the kernel rejects it", () => {
  const endpoints = new WorkloadEndpoints();
  const config = testConfig();
  const managers = new RulesetManagers({ config, endpoints, interfaces: new Interfaces(), log: () => undefined });
  endpoints.onUpdate(
    workload("a", {
      ipv4_nets: ["10.65.0.2/32"],
      qos_policies: [{ destination: "", dscp: 8 }],
    }),
  );
  managers.completeDeferredWork();
  const table = managers.tables.get(4) ?? assert.fail();
  const name = "mangle-cali-egress-dscp";
  const ruleCount = () => table.state().chains.get(name)?.rules.length;
  assert.equal(ruleCount(), 1);
  table.failClosed(new Map([[chainKey(name), "EINVAL"]]));
  assert.equal(ruleCount(), 0);
  assert.deepEqual([...managers.failures().keys()], ["DSCP marking"]);
});
