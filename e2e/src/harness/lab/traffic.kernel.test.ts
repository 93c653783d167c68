import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { test } from "node:test";
import { must } from "@bulrush/base";
import { parseAddress } from "@bulrush/ip";
import { kernelTests, waitFor } from "@bulrush/testkit";
import type { NetNamespace } from "./namespace.ts";
import { Traffic } from "./traffic.ts";

kernelTests(import.meta.filename, () => {
  test("a long-lived flow connects after its first attempts were rejected", async (t) => {
    execFileSync("ip", ["link", "set", "lo", "up"]);
    execFileSync("nft", [
      "table ip t { chain c { type filter hook input priority 0; tcp dport 7000 reject with tcp reset; }; }",
    ]);
    const current = { run: <T>(action: () => T): T => action() } as NetNamespace;
    const address = must(parseAddress("127.0.0.1"), "address");
    const traffic = new Traffic([
      { name: "flow", kind: "established", from: current, to: current, address, port: 7000 },
    ]);
    t.after(() => traffic.stop());
    await traffic.start([]);
    await waitFor("several attempts", () => traffic.report().every(({ sent }) => sent > 5));
    assert.equal(traffic.report()[0]?.delivered, 0);
    execFileSync("nft", ["delete table ip t"]);
    await waitFor("a delivery", () => traffic.report().every(({ delivered }) => delivered > 0));
  });
});
