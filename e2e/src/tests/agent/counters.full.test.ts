import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { test } from "node:test";
import { labTests } from "../../harness/lab/lab-test.ts";
import { CTL } from "../../harness/paths.ts";

/** Excerpt of an agent's nftables ruleset, with preset counter values. */
const RULESET = `
table ip calico {
  chain filter-cali-pi-gnp/web {
    tcp dport 80 counter packets 3 bytes 180 accept comment "rule 0"
    tcp dport 81 counter packets 0 bytes 0 accept comment "rule 1"
  }
  chain filter-cali-tw-calia {
    meta mark set 0 comment "Start of tier security"
    jump filter-cali-pi-gnp/web
    counter packets 2 bytes 120 drop comment "End of tier security"
  }
}`;

function counters(...args: readonly string[]): string[] {
  const argv = ["--conditions=bulrush-source", CTL, "debug", "counters", ...args];
  return execFileSync(process.execPath, argv, { encoding: "utf8" }).trimEnd().split("\n");
}

labTests(import.meta.filename, () => {
  test("bulrushctl counters prints packet and byte counts by tier, policy and rule", () => {
    assert.equal(counters().length, 1);
    execFileSync("nft", ["-f", "-"], { input: RULESET });
    assert.deepEqual(
      counters().map((line) => line.split(/ {3,}/)),
      [
        ["TIER", "POLICY", "DIRECTION", "RULE", "PACKETS", "BYTES"],
        ["security", "-", "ingress", "End of tier security", "2", "120"],
        ["security", "gnp/web", "ingress", "ingress[0]", "3", "180"],
      ],
    );
    const all = counters("--all", "--json").map((line) => JSON.parse(line) as Record<string, unknown>);
    assert.equal(all.length, 3);
    const last = { tier: "security", policy: "gnp/web", direction: "ingress", rule: "rule 1", packets: 0, bytes: 0 };
    assert.deepEqual(all[2], last);
  });
});
