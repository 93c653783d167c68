import assert from "node:assert/strict";
import { test } from "node:test";
import { loadFelixConfig } from "./felix-config.ts";

for (const [name, value, warnings] of [
  ["FELIX_LOGSEVERITYSYS", "none", 0],
  ["FELIX_BPFENABLED", "false", 0],
  ["FELIX_BPFCONNECTTIMELOADBALANCING", "TCP", 0],
  ["FELIX_BPFHOSTNETWORKEDNATWITHOUTCTLB", "Enabled", 0],
  ["FELIX_LOGSEVERITYSYS", "Info", 1],
  ["FELIX_BPFENABLED", "true", 1],
  ["FELIX_BPFCONNECTTIMELOADBALANCING", "Enabled", 1],
] as const) {
  test(`${name}=${value} ${warnings === 0 ? "is accepted silently" : "warns that it has no effect"}`, () => {
    const loaded = loadFelixConfig({ env: { [name]: value }, fileText: undefined, fileName: "" });
    assert.equal(loaded.warnings.length, warnings);
  });
}
