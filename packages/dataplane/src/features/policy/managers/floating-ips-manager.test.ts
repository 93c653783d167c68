import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { ToDataplane } from "@bulrush/proto";
import { testConfig } from "../../../testing/config.ts";
import { renderRuleset } from "../render-ruleset.ts";
import { workload } from "../../../testing/messages.ts";

const pod = (name: string, orchestrator: string, external: string, internal: string): ToDataplane => {
  const update = workload(name, {
    ipv4_nets: [`${internal}/32`],
    ipv4_nat: [{ ext_ip: external, int_ip: internal }],
  });
  return { ...update, id: { ...update.id, orchestrator } };
};

/** Returns "external > internal" for each rule of the floating IP DNAT chain. */
function translations(setting: string, ...messages: readonly ToDataplane[]): string[] {
  const [table] = renderRuleset(messages, testConfig({ FloatingIPs: setting }));
  return (table?.chains.get("nat-cali-fip-dnat")?.rules ?? []).map(({ statements }) => {
    let [external, internal] = ["", ""];
    for (const statement of statements)
      if (statement.kind === "match" && statement.right.kind === "value") external = String(statement.right.value);
      else if (statement.kind === "nat") internal = statement.address;
    return `${external} > ${internal}`;
  });
}

describe("floating IPs", () => {
  const k8s = pod("a", "k8s", "198.51.100.1", "10.65.0.1");
  const openstack = pod("b", "openstack", "198.51.100.2", "10.65.0.2");
  const conflicting = pod("c", "openstack", "198.51.100.1", "10.65.0.3");
  const cases = [
    ["apply to all workloads when enabled", "Enabled", [k8s, openstack], ["1 > 1", "2 > 2"]],
    ["apply to OpenStack workloads even when disabled", "Disabled", [k8s, openstack], ["2 > 2"]],
    ["go to the lowest workload ID on a conflict", "Enabled", [conflicting, openstack, k8s], ["1 > 1", "2 > 2"]],
    ["are not taken from an OpenStack workload by a disabled claim", "Disabled", [k8s, conflicting], ["1 > 3"]],
  ] as const;
  for (const [title, setting, messages, expected] of cases)
    it(title, () => {
      const short = translations(setting, ...messages).map((text) =>
        text.replaceAll(/198\.51\.100\.|10\.65\.0\./g, ""),
      );
      assert.deepEqual(short, expected);
    });
});
