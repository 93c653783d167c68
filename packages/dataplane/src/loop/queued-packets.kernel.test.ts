import assert from "node:assert/strict";
import { execSync } from "node:child_process";
import { readdirSync, readFileSync } from "node:fs";
import { test, type TestContext } from "node:test";
import { closing, systemClock } from "@bulrush/base";
import { openPacketQueue, type QueuedPacket } from "@bulrush/netlink";
import { openNftConnection, Transaction } from "@bulrush/nftables";
import { kernelTests, waitFor } from "@bulrush/testkit";
import { queueStatement } from "../config/kernel-features.ts";
import { zeroCounters } from "../api/status.ts";
import { countQueueLosses } from "../core/queue-losses.ts";
import { rule } from "../features/policy/render/layer.ts";
import { address, established, inSet, isPort, isProtocol } from "../features/policy/render/statements.ts";
import { blockWorkloads } from "../features/policy/startup-block.ts";
import { DesiredTable } from "../kernel/nftables/desired-table.ts";
import { probeKernel } from "../kernel/nftables/probe.ts";
import { RulesetProgrammer } from "../kernel/nftables/ruleset-programmer.ts";
import { inspectKernel } from "../preflight/inspect-kernel.ts";
import { testConfig } from "../testing/config.ts";
import { startKernelDataplane } from "../testing/kernel-dataplane.ts";
import { hostEndpoint, IN_SYNC, workload, workloadRemove } from "../testing/messages.ts";
import { transcriptInput } from "../testing/transcript.ts";

const QUEUE = 7;
const TRANSCRIPTS = new URL("../../testdata/render/", import.meta.url);
const shell = (command: string): string => execSync(command, { encoding: "utf8", shell: "bash" });
const sendPackets = (count: number): string =>
  shell(`for ((i = 0; i < ${count}; i++)); do echo > /dev/udp/127.0.0.1/7; done`);

/** Asserts that the kernel still has the packet of {@link holdPacket}. */
function assertHeld(after: string): void {
  const queues = readFileSync("/proc/self/net/netfilter/nfnetlink_queue", "utf8");
  assert.match(queues, new RegExp(`^ *${QUEUE} +\\d+ +1 `, "m"), `The packet was dropped by ${after}`);
}

/** Starts from an empty ruleset, and keeps one packet in a queue. */
async function holdPacket(t: TestContext) {
  // The kernel frees rules, and with them the conntrack hooks, in the background, so the previous test could drop this
  // test's packet. Closing a netfilter socket, as nft does when it exits, waits for that work.
  shell("ip link set lo up; nft flush ruleset");
  const nft = openNftConnection();
  t.after(() => nft.close());
  const table = { family: "ip", name: "test" } as const;
  const statement = queueStatement(probeKernel(nft), QUEUE) ?? assert.fail("The kernel cannot queue packets");
  nft.run(
    new Transaction()
      .addTable(table)
      .addChain(table, "input", { type: "filter", hook: "input", priority: -400, policy: "accept" })
      .addRule(table, "input", rule(isProtocol("udp"), isPort("dst", 7), statement)),
  );
  const counters = zeroCounters();
  const first = Promise.withResolvers<QueuedPacket>();
  const queue = openPacketQueue({
    queue: QUEUE,
    onPacket: first.resolve,
    onLoss: (losses) => countQueueLosses(counters, losses),
    onError: assert.fail,
  });
  t.after(() => queue.close());
  sendPackets(1);
  return { drops: counters.drops, nft, packet: await first.promise, queue };
}

kernelTests(import.meta.filename, () => {
  using probing = closing(openNftConnection());
  const options = {
    skip: queueStatement(probeKernel(probing), QUEUE) === undefined && "this kernel cannot queue packets",
  };

  test("a queued packet survives the probe on a host where no rule uses conntrack", options, async (t) => {
    await holdPacket(t);
    assert.deepEqual(inspectKernel(testConfig(), []).required, []);
    assertHeld("the probe");
  });

  for (const Ipv6Support of ["false", "true"])
    test(`a queued packet survives a cold start and the last endpoints (IPv6: ${Ipv6Support})`, options, async (t) => {
      const { nft } = await holdPacket(t);
      blockWorkloads(nft, { interfacePrefixes: ["cali"], podCidrs: [] });
      const dataplane = startKernelDataplane({ Ipv6Support });
      t.after(() => dataplane.stop());
      await dataplane.send(IN_SYNC);
      assertHeld("the end of the startup block");
      for (let round = 0; round < 2; round++) {
        await dataplane.send(workload("a", { ipv4_nets: ["10.65.0.2/32"] }), hostEndpoint("h", { name: "*" }));
        await dataplane.send(workloadRemove("a"), { msg: "HostEndpointRemove", id: "h" });
        assertHeld("the removal of the endpoints");
      }
      assert.equal(dataplane.status()?.counters.applyFailures, 0);
    });

  test("a queued packet survives restarts between the states of all transcripts", options, async (t) => {
    await holdPacket(t);
    for (const file of readdirSync(TRANSCRIPTS)) {
      const { messages } = transcriptInput(readFileSync(new URL(file, TRANSCRIPTS), "utf8"));
      const dataplane = startKernelDataplane();
      await dataplane.send(...messages, IN_SYNC);
      await dataplane.stop();
      assertHeld(file);
    }
    inspectKernel(testConfig(), []);
    assertHeld("the preflight check");
  });

  test("a queued packet survives a rebuild and the end of an on-demand table", options, async (t) => {
    const { nft } = await holdPacket(t);
    const table = new DesiredTable("inet", "t", { onDemand: true });
    const counters = zeroCounters();
    const clock = systemClock({ keepAlive: true });
    const programmer = new RulesetProgrammer({ nft, clock, counters, signal: t.signal, tables: [table], log() {} });
    table.replaceSet("nets", "ipv4_addr", true, ["10.0.0.0/8"]);
    table.registerBaseChain({
      name: "c",
      base: { type: "filter", hook: "forward", priority: 0, policy: "accept" },
      rules: [rule(established(), inSet(address("src", 4), "nets"))],
    });
    table.renderPending();
    await programmer.apply();
    for (let round = 0; round < 2; round++) {
      shell("nft 'flush chain inet t c; delete set inet t nets'; nft 'add set inet t nets { type mark; }'");
      programmer.queueRefresh();
      await programmer.apply();
      assert.match(shell("nft list table inet t"), /@nets/);
      assert.doesNotMatch(shell("nft list table inet t-standby"), /nets/);
      assertHeld("the rebuild");
    }
    table.unregisterBaseChain("c");
    await programmer.apply();
    assert.doesNotMatch(shell("nft list table inet t"), /nets/);
    assertHeld("the end of the table");
    assert.deepEqual([counters.applyFailures, programmer.inspect()], [0, []]);
  });

  test("a queued packet survives the cleanup of the blocklist that 0.4.0 left", options, async (t) => {
    await holdPacket(t);
    shell("nft 'table ip calico-blocklist { chain c { type filter hook forward priority 0; ct mark 1 drop; }; }'");
    const dataplane = startKernelDataplane();
    t.after(() => dataplane.stop());
    await dataplane.send(IN_SYNC);
    assert.doesNotMatch(shell("nft list table ip calico-blocklist"), /drop/);
    assertHeld("the cleanup");
  });

  test("a packet that is lost to another program's removal of a hook is counted", options, async (t) => {
    const { drops, packet } = await holdPacket(t);
    shell("nft 'table ip other { chain c { type filter hook forward priority 0; }; }'; nft delete table ip other");
    packet.setVerdict("accept");
    await waitFor("the loss is counted", () => assert.deepEqual(drops, { "queue-flushed": 1 }));
  });

  test("closing a full queue releases its unread packets, and counts those that did not fit", options, async (t) => {
    const { drops, nft, packet, queue } = await holdPacket(t);
    packet.setVerdict("drop");
    shell("nft 'table ip test { chain after { type filter hook input priority 0; udp dport 7 counter; }; }'");
    sendPackets(4200);
    await queue.close();
    const passed = Number(nft.rules("ip", "test", "after")[0]?.counter?.packets);
    assert.ok(passed > 0);
    assert.deepEqual(drops, { "queue-overflow": 4200 - passed });
  });
});
