import assert from "node:assert/strict";
import { test } from "node:test";
import type { Update } from "@bulrush/model";
import { type AgentRig, agentRig, readyFlag, update } from "./testing/agent-rig.ts";
import { FakeKernel } from "./testing/fake-kernel.ts";

/** Returns a local database pod, a remote web pod, and a policy that admits only web pods to the database. */
function contents(webAddress = "10.0.0.2"): Update[] {
  const pod = (hostname: string, name: string, address: string): Update =>
    update(
      { type: "WorkloadEndpoint", hostname, orchestrator: "k8s", workload: `shop/${name}`, endpoint: "eth0" },
      {
        state: "active",
        name: `cali${name}`,
        profile_ids: [],
        ipv4_nets: [`${address}/32`],
        ipv6_nets: [],
        labels: new Map([["app", name]]),
      },
    );
  const policy = update(
    { type: "Policy", kind: "GlobalNetworkPolicy", namespace: "", name: "p" },
    {
      tier: "default",
      order: 1,
      selector: "app == 'db'",
      inbound_rules: [{ action: "allow", src_selector: "app == 'web'" }],
      outbound_rules: [],
      types: ["ingress"],
    },
  );
  return [readyFlag(), pod("h", "db", "10.0.0.1"), pod("other", "web", webAddress), policy];
}

/** Advances the clock in 50 ms steps, so that the dataplane loop runs after each step. */
async function run(rig: AgentRig, spanMs: number): Promise<void> {
  for (let remainingMs = spanMs; remainingMs > 0; remainingMs -= 50) await rig.clock.advance(50);
}

test("programs policy into the kernel, then acknowledges the sequence number", async () => {
  const kernel = new FakeKernel();
  const rig = agentRig({}, kernel.start);
  await rig.source.onUpdates(contents());
  assert.deepEqual(kernel.chains(""), []);
  await rig.sync([]);
  await rig.source.onSequence(1);
  await run(rig, 1000);
  assert.deepEqual(kernel.members(), ["10.0.0.2"]);
  assert.ok(kernel.chains("calidb").length > 0);
  assert.deepEqual(rig.acks, [1]);
  assert.equal(rig.agent.dataplane?.report()?.phase, "in-sync");
  assert.equal(rig.health.summary().ready, false, "this kernel has no interface for the pod");

  await rig.source.onUpdates(contents("10.0.0.3"));
  await rig.source.onSequence(2);
  await run(rig, 1000);
  assert.deepEqual([kernel.members(), rig.acks], [["10.0.0.3"], [1, 2]]);
  await rig.agent.stop();
});

test("leaves the rules in place on stop, and only renews the verdict cache after a restart with unchanged policy", async () => {
  const kernel = new FakeKernel();
  const first = agentRig({}, kernel.start);
  await first.sync(contents());
  await run(first, 1000);
  const before = kernel.nft.transactions.length;
  assert.ok(before > 0);
  await first.agent.stop();
  assert.deepEqual(kernel.members(), ["10.0.0.2"]);

  const second = agentRig({}, kernel.start);
  await second.sync(contents());
  await second.source.onSequence(1);
  await run(second, 1000);
  assert.deepEqual([kernel.nft.transactions.length, second.acks], [before + 1, [1]]);
  await second.agent.stop();
});

test("does not write to the kernel before in-sync or while the source is disconnected", async () => {
  const kernel = new FakeKernel();
  const rig = agentRig({}, kernel.start);
  await rig.source.onStatusUpdated("resync");
  await rig.source.onUpdates(contents());
  await run(rig, 5000);
  assert.equal(kernel.nft.transactions.length, 0);
  await rig.sync([]);
  await run(rig, 1000);
  const written = kernel.nft.transactions.length;
  assert.ok(written > 0);
  rig.report = { connected: false, detail: "not connected to Typha, retrying" };
  await run(rig, 5000);
  await rig.source.onStatusUpdated("resync");
  await rig.source.onStatusUpdated("in-sync");
  await run(rig, 1000);
  assert.equal(kernel.nft.transactions.length, written);
  await rig.agent.stop();
});
