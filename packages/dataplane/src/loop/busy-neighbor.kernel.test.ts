import assert from "node:assert/strict";
import { test } from "node:test";
import { closing } from "@bulrush/base";
import { NetlinkSocket } from "@bulrush/netlink";
import { openNftConnection, Transaction } from "@bulrush/nftables";
import { kernelTests } from "@bulrush/testkit";
import { startKernelDataplane } from "../testing/kernel-dataplane.ts";
import { IN_SYNC, policy, policyId, rule, tier, workload } from "../testing/messages.ts";

const NAT = { family: "ip", name: "nat" } as const;
const P = policyId("np/default/p");
const MESSAGES = [policy(P, [rule("allow")]), workload("a", { tiers: [tier("default", [P])] }), IN_SYNC];

kernelTests(import.meta.filename, () => {
  test("a restart and an update do the same work beside a neighbor that commits during every dump and write", async (t) => {
    using neighbor = closing(openNftConnection());
    neighbor.run(new Transaction().addTable(NAT));
    const first = startKernelDataplane();
    await first.send(...MESSAGES);
    await first.stop();

    let isBusy = false;
    let commits = 0;
    // oxlint-disable-next-line typescript/unbound-method -- The wrapper passes its own `this`.
    const { receive } = NetlinkSocket.prototype;
    t.mock.method(NetlinkSocket.prototype, "receive", function (this: NetlinkSocket, op: string) {
      if (isBusy && /^(List (rules|set|chains)|Run transaction)/.test(op)) {
        isBusy = false;
        neighbor.run(new Transaction().addChain(NAT, `KUBE-SEP-${commits++}`));
        isBusy = true;
      }
      return receive.call(this, op);
    });
    const dumpOnce = t.mock.method(NetlinkSocket.prototype, "dumpOnce");

    async function restart(): Promise<{ dumps: string[]; warnings: string[]; reads: number | undefined }> {
      dumpOnce.mock.resetCalls();
      const dataplane = startKernelDataplane();
      await dataplane.send(...MESSAGES);
      await dataplane.send(policy(P, [rule("deny")]));
      await dataplane.send(policy(P, [rule("allow")]));
      await dataplane.stop();
      const dumps = dumpOnce.mock.calls
        .map((call) => call.arguments[0])
        .filter((op) => /^List (sets|chains)$/.test(op));
      return { dumps, warnings: dataplane.warnings, reads: dataplane.status()?.counters.nftReads };
    }

    const quiet = await restart();
    isBusy = true;
    assert.deepEqual(await restart(), quiet);
    assert.ok(commits > 0);
    assert.ok(!quiet.dumps.includes("List chains"));
  });
});
