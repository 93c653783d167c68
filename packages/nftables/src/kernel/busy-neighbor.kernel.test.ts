import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { NetlinkSocket } from "@bulrush/netlink";
import { kernelTests } from "@bulrush/testkit";
import type { RuleState } from "../state.ts";
import { Transaction } from "../transaction.ts";
import { openNftConnection } from "./open-nft-connection.ts";

const OURS = { family: "ip", name: "ours" } as const;
const NEIGHBOR = { family: "ip", name: "nat" } as const;
const HOOK = { type: "filter", hook: "forward", priority: 0, policy: "accept" } as const;
const SET = { name: "addresses", key: ["ipv4_addr"], interval: false } as const;
/** Enough rules for a dump of several datagrams. */
const RULES = 1000;
const JUMP: RuleState = { statements: [{ kind: "verdict", verdict: { kind: "jump", chain: "empty-target" } }] };

kernelTests(import.meta.filename, () => {
  const nft = openNftConnection({ likelyChains: ["absent", "empty-hook", "last-hook"] });
  const other = openNftConnection();
  let commits = 0;
  const commit = (): void => other.run(new Transaction().addChain(NEIGHBOR, `KUBE-SEP-${commits++}`));

  before(() => {
    other.run(new Transaction().addTable(NEIGHBOR));
    const transaction = new Transaction().addTable(OURS).addSet(OURS, SET).addChain(OURS, "empty-target");
    transaction.addChain(OURS, "hook", HOOK).addChain(OURS, "empty-hook", HOOK);
    for (let i = 0; i < RULES; i++) transaction.addRule(OURS, "hook", JUMP);
    nft.run(transaction);
  });
  after(() => {
    nft.close();
    other.close();
  });

  test("reads a table once, and no other table's chains, while a neighbor commits before every datagram", (t) => {
    // oxlint-disable-next-line typescript/unbound-method -- The wrapper passes its own `this`.
    const { receive } = NetlinkSocket.prototype;
    t.mock.method(NetlinkSocket.prototype, "receive", function (this: NetlinkSocket, op: string) {
      if (op.startsWith("List")) commit();
      return receive.call(this, op);
    });
    const send = t.mock.method(NetlinkSocket.prototype, "send");
    const table = nft.readTable("ip", "ours");
    const dumps = send.mock.calls.map((call) => call.arguments[0]).filter((op) => op.startsWith("List"));
    assert.deepEqual(dumps, ["List sets", "List set elements", "List rules"]);
    assert.equal(table?.chains.size, 3);
    assert.equal(table.chains.get("hook")?.rules.length, RULES);
    assert.deepEqual(table.chains.get("empty-hook")?.base, HOOK);
    assert.equal(nft.rules("ip", "ours").length, RULES);
  });

  test("lists no other table's chains for a table that is too large for one dump", (t) => {
    const table = { family: "ip", name: "large" } as const;
    t.after(() => nft.run(new Transaction().deleteTable(table)));
    const names = Array.from({ length: 22 }, (_, i) => `policy-${i}`);
    for (const name of names) {
      const transaction = new Transaction().addTable(table).addChain(table, name);
      for (let i = 0; i < RULES; i++) transaction.addRule(table, name, { statements: [] });
      nft.run(transaction);
    }
    // Only this chain, which the first dump does not reach, leads to the last policies.
    const hook = new Transaction().addChain(table, "last-hook", HOOK);
    for (const chain of names)
      hook.addRule(table, "last-hook", { statements: [{ kind: "verdict", verdict: { kind: "jump", chain } }] });
    nft.run(hook);

    const send = t.mock.method(NetlinkSocket.prototype, "send");
    assert.equal(nft.readTable("ip", "large")?.chains.size, names.length + 1);
    assert.equal(nft.rules("ip", "large").length, names.length * (RULES + 1));
    assert.equal(send.mock.calls.filter((call) => call.arguments[0] === "List chains").length, 0);
  });

  test("finds an empty chain that nothing names", () => {
    other.run(new Transaction().addChain(OURS, "foreign", { ...HOOK, policy: "drop" }));
    assert.equal(nft.readTable("ip", "ours")?.chains.get("foreign")?.base?.policy, "drop");
  });

  test("reads again if the table itself changes during the read", () => {
    let hasChanged = false;
    const table = nft.readTable("ip", "ours", () => {
      if (!hasChanged) other.run(new Transaction().addSet(OURS, { ...SET, name: "late" }));
      hasChanged = true;
      return undefined;
    });
    assert.ok(table?.sets.has("late"));
  });

  test("changesDuring() names the tables that others changed, but not its own", () => {
    const changed = nft.changesDuring(() => {
      commit();
      nft.run(new Transaction().addChain(OURS, "own"));
    });
    assert.deepEqual(changed, new Set(["ip nat"]));
  });

  test("finishes a read although a neighbor overflows the notification buffer during every attempt", () => {
    const transaction = new Transaction().addChain(NEIGHBOR, "flood");
    for (let i = 0; i < 1000; i++) transaction.addRule(NEIGHBOR, "flood", { statements: [], comment: "x".repeat(120) });
    transaction.flushChain(NEIGHBOR, "flood");
    const flood = (): void => {
      for (let i = 0; i < 50; i++) other.run(transaction);
    };
    assert.equal(nft.changesDuring(flood), undefined);
    let attempts = 0;
    const table = nft.readTable("ip", "ours", (set) => {
      if (set !== SET.name) return undefined;
      attempts++;
      flood();
      return undefined;
    });
    assert.equal(table?.chains.get("hook")?.rules.length, RULES);
    assert.equal(attempts, 2);
    assert.deepEqual(nft.changesDuring(commit), new Set(["ip nat"]));
  });
});
