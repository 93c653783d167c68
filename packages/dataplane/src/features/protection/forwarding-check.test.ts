import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import type { FirewallChain } from "@bulrush/nftables";
import { FakeHost } from "../../testing/fake-host.ts";
import { IN_SYNC, workload } from "../../testing/messages.ts";

/** Starts a node with one pod. The returned function sets the firewall's policy, waits, and counts the problems. */
async function start(context: TestContext, policy: FirewallChain["policy"]) {
  const host = new FakeHost();
  const chain = {
    backend: "iptables-legacy",
    family: "ip",
    table: "filter",
    hook: "forward",
    name: "FORWARD",
  } as const;
  host.firewall = {
    listInParts: () => [],
    read: () => undefined,
    readLegacy: () => [{ ...chain, policy, rules: () => [], lookup: () => "unknown" }],
    close: () => undefined,
  };
  host.routes.setLink(5, "calia");
  const dataplane = host.start();
  context.after(() => dataplane.stop());
  await host.send(dataplane, workload("a", { ipv4_nets: ["10.65.0.2/32"] }), IN_SYNC);
  return async (next: FirewallChain["policy"], durationMs: number): Promise<number | undefined> => {
    policy = next;
    await host.advance(durationMs);
    return host.status?.protection.problems.length;
  };
}

test("reports a lasting drop of the host firewall, but not those of its reloads", async (context) => {
  const problemsAfter = await start(context, "accept");
  for (let reload = 0; reload < 2; reload++)
    assert.deepEqual([await problemsAfter("drop", 10_000), await problemsAfter("accept", 2000)], [0, 0]);
  assert.deepEqual([await problemsAfter("drop", 20_000), await problemsAfter("accept", 2000)], [1, 0]);
});

test("reports a drop at once if it predates the agent", async (context) => {
  const problemsAfter = await start(context, "drop");
  assert.deepEqual([await problemsAfter("drop", 0), await problemsAfter("drop", 4000)], [1, 1]);
});
