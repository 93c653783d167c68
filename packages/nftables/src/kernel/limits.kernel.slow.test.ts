import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { test } from "node:test";
import { hasCode } from "@bulrush/base";
import { kernelTests } from "@bulrush/testkit";
import { NftError } from "../errors.ts";
import type { SetShape, TableRef } from "../operation.ts";
import { Transaction } from "../transaction.ts";
import { openNftConnection } from "./open-nft-connection.ts";

const T: TableRef = { family: "ip", name: "t" };
const SET: SetShape = { name: "s", key: ["ipv4_addr"], interval: false };
const NETS: SetShape = { name: "n", key: ["ipv4_addr"], interval: true };

function addresses(count: number): string[] {
  return Array.from({ length: count }, (_, i) => `10.${i >> 16}.${(i >> 8) & 255}.${i & 255}`);
}

function runNft(input: string): void {
  execFileSync("nft", ["-f", "-"], { input });
}

kernelTests(import.meta.filename, () => {
  test("run() reports the sizes when a transaction exceeds the send buffer, and the connection stays usable", () => {
    const nft = openNftConnection({ sendBufferBytes: 1 });
    nft.run(new Transaction().addTable(T).addSet(T, SET));
    const generation = nft.generation();
    assert.throws(
      () => nft.run(new Transaction().addElements(T, SET, addresses(400_000))),
      (error) =>
        error instanceof NftError &&
        error.code === "NFT_TOO_LARGE" &&
        Number(error.data["bytes"]) > Number(error.data["limit"]) &&
        Number(error.data["limit"]) > 0,
    );
    assert.equal(nft.generation(), generation);
    nft.run(new Transaction().addElements(T, SET, ["10.0.0.1"]).deleteTable(T));
    nft.close();
  });

  test("run() splits long element lists into several messages of one transaction", () => {
    const nft = openNftConnection();
    const elements = addresses(20_000);
    const nets = elements.filter((_, i) => i % 2 === 0).map((address) => `${address}/32`);
    nft.run(
      new Transaction()
        .addTable(T)
        .addSet(T, SET)
        .addSet(T, NETS)
        .addElements(T, SET, elements)
        .addElements(T, NETS, nets),
    );
    const table = nft.readTable("ip", "t");
    assert.deepEqual(table?.sets.get("s")?.elements, new Set(elements));
    assert.equal(table?.sets.get("n")?.elements.size, 10_000);
    nft.run(new Transaction().deleteElements(T, SET, elements).deleteElements(T, NETS, nets));
    assert.equal(nft.readTable("ip", "t")?.sets.get("s")?.elements.size, 0);
    assert.equal(nft.readTable("ip", "t")?.sets.get("n")?.elements.size, 0);
    nft.run(new Transaction().deleteTable(T));
    nft.close();
  });

  for (const timeout of [false, true])
    test(`a set ${timeout ? "with" : "without"} timeouts is read completely while the kernel resizes it`, () => {
      const nft = openNftConnection();
      // The resize runs in the background after a write, and overlaps a few percent of these reads.
      for (let count = 800; count < 3200; count += 10) {
        const elements = addresses(count);
        nft.run(new Transaction().addTable(T).addSet(T, timeout ? { ...SET, timeout } : SET));
        for (let start = 0; start < count; start += 250) {
          const added = elements.slice(start, start + 250);
          nft.run(new Transaction().addElements(T, SET, added));
        }
        const listed = timeout
          ? nft.expiringElements("ip", "t", "s").map(({ element }) => element)
          : nft.readTable("ip", "t")?.sets.get("s")?.elements;
        nft.run(new Transaction().deleteTable(T));
        assert.deepEqual([...(listed ?? [])].sort(), elements.sort());
      }
      nft.close();
    });

  test("run() reports NFT_REFUSED when thousands of operations fail", () => {
    const nft = openNftConnection();
    const generation = nft.generation();
    const transaction = new Transaction().addTable(T);
    for (let i = 0; i < 20_000; i++) transaction.deleteSet(T, `none${i}`);
    assert.throws(
      () => nft.run(transaction),
      (error) => error instanceof NftError && error.code === "NFT_REFUSED" && error.failures.length > 0,
    );
    assert.equal(nft.generation(), generation);
    assert.equal(nft.readTable("ip", "t"), undefined);
    nft.close();
  });

  test("readTable() reads objects written by other programs and marks unsupported objects", () => {
    runNft(
      `
      table ip t {
        set timed { type ipv4_addr; flags timeout; elements = { 10.0.0.1 timeout 1h } }
        set types { type icmp_type; elements = { echo-request } }
        set macs { type ether_addr; elements = { 66:00:00:00:00:01 } }
        set ranges { type ipv4_addr . inet_service; flags interval; elements = { 10.0.0.0/8 . 80-90 } }
        set nets { type ipv4_addr; flags interval; elements = { 10.0.0.1-10.0.0.9, 192.0.2.0/24 } }
        map marks { type ipv4_addr : mark; elements = { 10.0.0.1 : 1 } }
        chain base {
          type filter hook input priority 7; policy drop;
          tcp option maxseg size 1400
          ip saddr vmap { 10.0.0.1 : accept, 10.0.0.2 : drop }
          ct mark set meta mark
          quota 10 mbytes
          log flags all
        }
      }`,
    );
    const nft = openNftConnection();
    const table = nft.readTable("ip", "t");
    for (const name of ["types", "ranges"]) assert.equal(table?.sets.get(name)?.key, undefined, name);
    assert.deepEqual(table?.sets.get("macs")?.elements, new Set(["66:00:00:00:00:01"]));
    assert.equal(table?.sets.get("timed")?.timeout, true);
    assert.deepEqual(table?.sets.get("nets")?.elements, new Set(["10.0.0.1-10.0.0.9", "192.0.2.0/24"]));
    assert.equal(table?.maps.get("marks")?.key, undefined);
    const chain = table?.chains.get("base");
    assert.deepEqual(chain?.base, { type: "filter", hook: "input", priority: 7, policy: "drop" });
    const keys = chain?.rules.map(({ key }) => key) ?? [];
    assert.equal(keys.length, 5);
    assert.match(keys[0] ?? "", /unknown exthdr/);
    assert.match(keys[1] ?? "", /anonymous map/);
    assert.match(keys[2] ?? "", /ct set 3/);
    assert.match(keys[3] ?? "", /unknown quota/);
    assert.match(
      keys[4] ?? "an unsupported flag makes the expression unknown",
      /unknown log/,
      "a flag that we never write makes it foreign",
    );
    nft.run(new Transaction().deleteTable(T));
    nft.close();
  });

  test("readTable() and rules() list all rules of a large table in order", () => {
    const nft = openNftConnection();
    const transaction = new Transaction().addTable(T);
    // Use enough rules that each chain is dumped separately and spans several datagrams.
    const count = 7000;
    const names = ["a", "b", "c", "empty"];
    for (const name of names) transaction.addChain(T, name);
    for (const name of names.slice(0, 3))
      for (let i = 0; i < count; i++) transaction.addRule(T, name, { statements: [], comment: `${name} ${i}` });
    nft.run(transaction);
    const expectedComments = (name: string): string[] => Array.from({ length: count }, (_, i) => `${name} ${i}`);
    const table = nft.readTable("ip", "t");
    for (const name of names.slice(0, 3))
      assert.deepEqual(
        table?.chains.get(name)?.rules.map(({ comment }) => comment),
        expectedComments(name),
      );
    assert.deepEqual(table?.chains.get("empty")?.rules, []);
    assert.deepEqual(
      nft.rules("ip", "t").map(({ comment }) => comment),
      names.slice(0, 3).flatMap(expectedComments),
    );
    nft.run(new Transaction().deleteTable(T));
    nft.close();
  });

  test("readTable() reads an IPv4 set in which only some elements have comments", () => {
    runNft(`
      table ip t {
        set plain { type ipv4_addr; elements = { 10.0.0.1, 192.0.2.254, 0.0.0.0 } }
        set noted { type ipv4_addr; elements = { 10.0.0.1, 10.0.0.2 comment "with a comment" } }
      }`);
    const nft = openNftConnection();
    const table = nft.readTable("ip", "t");
    assert.deepEqual(table?.sets.get("plain")?.elements, new Set(["10.0.0.1", "192.0.2.254", "0.0.0.0"]));
    assert.deepEqual(table?.sets.get("noted")?.elements, new Set(["10.0.0.1", "10.0.0.2"]));
    nft.run(new Transaction().deleteTable(T));
    nft.close();
  });

  test("readTable() returns rule counters", async () => {
    runNft("table ip t { chain out { type filter hook output priority 0; counter packets 5 bytes 400; accept; }; }");
    const nft = openNftConnection();
    const rules = nft.readTable("ip", "t")?.chains.get("out")?.rules;
    assert.deepEqual(rules?.[0]?.counter, { packets: 5n, bytes: 400n });
    assert.equal(rules?.[1]?.counter, undefined);
    nft.run(new Transaction().deleteTable(T));
    nft.close();
  });

  test("run() reports the offset of the offending attribute for each rejected operation", () => {
    const nft = openNftConnection();
    const transaction = new Transaction()
      .addTable(T)
      .addRule(T, "missing", { statements: [{ kind: "counter" }] })
      .deleteSet(T, "none");
    // The missing object's name is at offset 28: 20 bytes for nlmsghdr and nfgenmsg, plus 8 for the table name.
    assert.throws(
      () => nft.run(transaction),
      (error) => {
        assert.ok(error instanceof NftError);
        const locations = error.failures.map(({ errnoName, index, offset }) => [index, errnoName, offset]);
        assert.deepEqual(locations, [
          [1, "ENOENT", 28],
          [2, "ENOENT", 28],
        ]);
        return true;
      },
    );
    assert.equal(nft.readTable("ip", "t"), undefined);
    nft.close();
  });

  test("a closed connection throws coded errors", () => {
    const nft = openNftConnection();
    nft.close();
    assert.throws(
      () => nft.run(new Transaction().addTable(T)),
      (error) => hasCode(error, "NETLINK_CLOSED"),
    );
    assert.throws(
      () => nft.readTable("ip", "t"),
      (error) => hasCode(error, "NFT_READ_FAILED"),
    );
  });
});
