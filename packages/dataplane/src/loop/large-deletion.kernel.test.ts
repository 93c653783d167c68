import assert from "node:assert/strict";
import { test } from "node:test";
import { kernelTests } from "@bulrush/testkit";
import { startKernelDataplane } from "../testing/kernel-dataplane.ts";
import { IN_SYNC, policy, policyId, rule, tier, workload } from "../testing/messages.ts";

kernelTests(import.meta.filename, () => {
  test("deleting a policy with more rules than the kernel can announce causes no read-back", async (t) => {
    const dataplane = startKernelDataplane();
    t.after(() => dataplane.stop());
    const id = policyId("np/shop/large");
    const rules = Array.from({ length: 8000 }, (_, i) =>
      rule("allow", { protocol: { name: "tcp" }, dst_ports: [{ first: i + 1, last: i + 1 }] }),
    );
    const pod = workload("web", { ipv4_nets: ["10.65.0.2/32"], tiers: [tier("default", [id])] });
    await dataplane.send(policy(id, rules), pod, IN_SYNC);
    const reads = dataplane.status()?.counters.nftReads ?? assert.fail("No status");

    await dataplane.send(workload("web", { ipv4_nets: ["10.65.0.2/32"] }), { msg: "ActivePolicyRemove", id });
    await dataplane.send(policy(id, []), pod);
    assert.equal(dataplane.status()?.counters.nftReads, reads);
  });
});
