import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { createSocket } from "node:dgram";
import { test } from "node:test";
import { openPacketQueue, type QueuedPacket } from "@bulrush/netlink";
import { openNftConnection, planTable, Transaction } from "@bulrush/nftables";
import { kernelTests, waitFor } from "@bulrush/testkit";
import { encode } from "dns-packet";
import { queueStatement } from "../../config/kernel-features.ts";
import { DesiredTable } from "../../kernel/nftables/desired-table.ts";
import { probeKernel } from "../../kernel/nftables/probe.ts";
import { testConfig } from "../../testing/config.ts";
import { dropChain } from "../policy/render/named-drop.ts";
import { DnsThread } from "./dns-thread.ts";
import { BEST_EFFORT_QUEUE, DNS_QUEUE, QueueTable } from "./queue-table.ts";

kernelTests(import.meta.filename, () => {
  test("no packet passes a full queue without being inspected", (t) => {
    const nft = openNftConnection();
    t.after(() => nft.close());
    const statement = queueStatement(probeKernel(nft), DNS_QUEUE);
    if (statement === undefined) return t.skip("this kernel cannot queue packets");
    const table = { family: "inet", name: "queue" } as const;
    nft.run(
      new Transaction()
        .addTable(table)
        .addChain(table, "input", { type: "filter", hook: "input", priority: 0, policy: "accept" })
        .addRule(table, "input", { statements: [statement] }),
    );
    const counter = (name: string, priority: number): string =>
      `chain ${name} { type filter hook input priority ${priority}; udp dport 53 counter; }`;
    execFileSync("nft", [`table inet count { ${counter("before", -1)}; ${counter("after", 1)}; }`]);
    execFileSync("ip", ["link", "set", "lo", "up"]);
    const queue = openPacketQueue({ queue: DNS_QUEUE, onPacket() {}, onError: (error) => assert.fail(error) });
    t.after(() => queue.close());

    // The synchronous calls keep this thread from reading the queue, which holds 4,096 packets.
    execFileSync("bash", ["-c", "for ((i = 0; i < 5000; i++)); do echo > /dev/udp/127.0.0.1/53; done"]);
    const listing = execFileSync("nft", ["list table inet count"], { encoding: "utf8" });
    const packets = Array.from(listing.matchAll(/packets (\d+)/g), (match) => Number(match[1]));
    assert.deepEqual(packets, [5000, 0]);
  });

  test("packets bypass a full best-effort queue and are counted, and closing it while full loses none", async (t) => {
    const nft = openNftConnection();
    t.after(() => nft.close());
    const statement = queueStatement(probeKernel(nft), BEST_EFFORT_QUEUE);
    if (statement === undefined) return t.skip("this kernel cannot queue packets");
    const table = { family: "inet", name: "best-effort" } as const;
    execFileSync("nft", ["flush ruleset"]);
    nft.run(
      new Transaction()
        .addTable(table)
        .addChain(table, "input", { type: "filter", hook: "input", priority: 0, policy: "accept" })
        .addRule(table, "input", { statements: [statement] }),
    );
    execFileSync("nft", ["table inet count { chain after { type filter hook input priority 1; counter drop; }; }"]);
    execFileSync("ip", ["link", "set", "lo", "up"]);
    const passed = (): number =>
      Number(/packets (\d+)/.exec(String(execFileSync("nft", ["list table inet count"])))?.[1]);
    const flood = (): unknown =>
      execFileSync("bash", ["-c", "for i in {1..1000}; do echo > /dev/udp/127.0.0.1/53; done"]);
    let bypassed = 0;
    const queue = openPacketQueue({
      queue: BEST_EFFORT_QUEUE,
      onPacket: (packet) => packet.setVerdict("accept"),
      onBypass: (packets) => (bypassed += packets),
      onError: (error) => assert.fail(error),
    });
    t.after(() => queue.close());

    flood();
    const passedUnread = passed();
    assert.ok(passedUnread > 500 && passedUnread < 1000, `${passedUnread} packets passed`);
    await waitFor("the packets are counted", () => bypassed > 0);
    assert.equal(bypassed, passedUnread);
    flood();
    await queue.close();
    assert.equal(passed(), 2000);
  });

  test("a pod that exceeds its packet limit with other names still has its allowed names inspected", async (t) => {
    const nft = openNftConnection();
    t.after(() => nft.close());
    const statement = queueStatement(probeKernel(nft), DNS_QUEUE);
    if (statement === undefined) return t.skip("this kernel cannot queue packets");
    execFileSync("nft", ["flush ruleset"]);
    execFileSync("ip", ["link", "set", "lo", "up"]);
    const table = new DesiredTable("inet", "dns");
    const drop = dropChain("dns-overload");
    table.registerChain(drop.name, () => drop);
    new QueueTable(table, 1).update(statement, ["127.0.0.1"], ["*.example.com"], { addresses: [], endpoints: [] });
    table.renderPending();
    nft.run(planTable(table.state(), undefined));
    let inspected = 0;
    const onPacket = (packet: QueuedPacket): void => {
      if (Buffer.from(packet.bytes).includes("example")) inspected++;
      packet.setVerdict("drop");
    };
    const queue = openPacketQueue({ queue: DNS_QUEUE, onPacket, onError: (error) => assert.fail(error) });
    t.after(() => queue.close());
    const socket = createSocket("udp4");
    t.after(() => socket.close());
    const lookUp = (name: string, count: number): Promise<unknown>[] => {
      const query = encode({ questions: [{ type: "A", name }] });
      return Array.from({ length: count }, () => new Promise((sent) => socket.send(query, 53, "127.0.0.1", sent)));
    };

    await Promise.all([...lookUp("db.shop.svc.cluster.local", 2000), ...lookUp("api.example.com", 100)]);
    await queue.close(onPacket);
    assert.equal(inspected, 100);
  });

  test("a DNS thread that fails unbinds the queue, so that packets bypass it and a new thread can bind it", async () => {
    const thread = new DnsThread(testConfig(), () => {});
    await thread.update({ targets: undefined as never });
    assert.match((await thread.exited) ?? "", /iterable/);
    await openPacketQueue({ queue: DNS_QUEUE, onPacket() {}, onError: (error) => assert.fail(error) }).close();
  });
});
