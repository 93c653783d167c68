import assert from "node:assert/strict";
import { beforeEach, describe, it } from "node:test";
import { createDesiredTables, type DesiredTables } from "../../../kernel/nftables/tables.ts";
import { netSetName, setName } from "../render/names.ts";
import { ipSet, ipSetDelta } from "../../../testing/messages.ts";
import { IpSetsManager } from "./ip-sets-manager.ts";

const ID = "s:abc";

describe("IpSetsManager", () => {
  let tables: DesiredTables;
  let manager: IpSetsManager;
  let shapeChanges: string[];
  let invalidMembers: string[];

  const names = (family: 4 | 6, id = ID): readonly string[] => manager.lookup(family)(id).names;
  const has = (family: 4 | 6, name: string, element: string): boolean =>
    tables.get(family)?.set(name, ["ipv4_addr"], name.endsWith("-net")).has(element) === true;

  beforeEach(() => {
    tables = createDesiredTables(true);
    invalidMembers = [];
    manager = new IpSetsManager(tables, (id, member) => invalidMembers.push(`${id} ${member}`));
    shapeChanges = [];
    manager.onShapeChange.add((id) => shapeChanges.push(id));
  });

  it("puts single addresses into a hash set and networks into an interval set, by family", () => {
    manager.onUpdate(ipSet(ID, "NET", "10.0.0.1/32", "10.1.0.0/16", "fd00::1/128", "fd01::/64"));
    assert.deepEqual(names(4), ["cali40s-abc", "cali40s-abc-net"]);
    assert.deepEqual(names(6), ["cali60s-abc", "cali60s-abc-net"]);
    assert.ok(has(4, setName(4, ID), "10.0.0.1"));
    assert.ok(has(4, netSetName(4, ID), "10.1.0.0/16"));
    assert.ok(has(6, setName(6, ID), "fd00::1"));
    assert.ok(has(6, netSetName(6, ID), "fd01::/64"));
  });

  const shapes: readonly (readonly [title: string, members: readonly string[], names: readonly string[]])[] = [
    ["no members", [], ["cali40s-abc"]],
    ["only addresses", ["10.0.0.1/32"], ["cali40s-abc"]],
    ["only networks", ["10.0.0.0/8"], ["cali40s-abc-net"]],
    ["addresses and networks", ["10.0.0.1/32", "11.0.0.0/8"], ["cali40s-abc", "cali40s-abc-net"]],
    ["only members of the other family", ["fd00::/8"], ["cali40s-abc"]],
  ];
  for (const [title, members, expected] of shapes)
    it(`lookup() returns ${expected.join(" and ")} when the set contains ${title}`, () => {
      manager.onUpdate(ipSet(ID, "NET", ...members));
      assert.deepEqual(names(4), expected);
    });

  it("keeps a member that returns to an emptied set while its removal is deferred", () => {
    manager.onUpdate(ipSet(ID, "NET", "10.0.0.0/24"));
    tables.get(4)?.set(netSetName(4, ID), ["ipv4_addr"], true).markApplied(true);
    for (const members of [["10.0.0.1/32"], [], ["10.0.0.0/24"]]) manager.onUpdate(ipSet(ID, "NET", ...members));
    manager.completeDeferredWork();
    manager.completeDeferredWork();
    assert.ok(has(4, netSetName(4, ID), "10.0.0.0/24"));
  });

  it("fires onShapeChange only when the list of kernel sets changes", () => {
    manager.onUpdate(ipSet(ID, "NET", "10.0.0.1/32"));
    shapeChanges.length = 0;
    manager.onUpdate(ipSetDelta(ID, ["10.0.0.2/32"]));
    assert.deepEqual(shapeChanges, []);
    manager.onUpdate(ipSetDelta(ID, ["11.0.0.0/8"]));
    assert.deepEqual(shapeChanges, [ID]);
    manager.onUpdate(ipSetDelta(ID, ["12.0.0.0/8"], ["10.0.0.1/32"]));
    assert.deepEqual(shapeChanges, [ID]);
    manager.onUpdate(ipSetDelta(ID, [], ["10.0.0.2/32"]));
    assert.deepEqual(shapeChanges, [ID, ID]);
  });

  it("stores named port members as address, protocol and port", () => {
    manager.onUpdate(ipSet("n:x", "IP_AND_PORT", "10.0.0.1,tcp:8080", "fd00::1,sctp:80"));
    assert.deepEqual(names(4, "n:x"), ["cali40n-x"]);
    assert.ok(has(4, "cali40n-x", "10.0.0.1 . tcp . 8080"));
    assert.ok(has(6, "cali60n-x", "fd00::1 . sctp . 80"));
  });

  it("treats a /32 CIDR as a single address", () => {
    manager.onUpdate(ipSet("all-test-addrs", "IP", "10.0.0.1", "10.0.0.2/32"));
    assert.ok(has(4, "cali40all-test-addrs", "10.0.0.1"));
    assert.ok(has(4, "cali40all-test-addrs", "10.0.0.2"));
  });

  it("replaces all members when an existing set is updated", () => {
    manager.onUpdate(ipSet(ID, "NET", "10.0.0.1/32", "10.0.0.2/32"));
    manager.onUpdate(ipSet(ID, "NET", "10.0.0.2/32", "10.0.0.3/32"));
    assert.deepEqual(
      ["10.0.0.1", "10.0.0.2", "10.0.0.3"].map((element) => has(4, setName(4, ID), element)),
      [false, true, true],
    );
  });

  it("reports invalid members and keeps the valid members", () => {
    manager.onUpdate(ipSet(ID, "NET", "10.0.0.1/32", "10.0.0.999/32"));
    manager.onUpdate(ipSet("n:x", "IP_AND_PORT", "10.0.0.1", "10.0.0.0/8,tcp:80"));
    assert.deepEqual(invalidMembers, [`${ID} 10.0.0.999/32`, "n:x 10.0.0.1", "n:x 10.0.0.0/8,tcp:80"]);
    assert.ok(has(4, setName(4, ID), "10.0.0.1"));
  });

  it("ignores deltas and removals for unknown sets", () => {
    manager.onUpdate(ipSetDelta("s:other", ["10.0.0.1/32"]));
    manager.onUpdate({ msg: "IPSetRemove", id: "s:other" });
    assert.equal(manager.members("s:other"), undefined);
  });

  describe("an address that is replaced by a covering CIDR", () => {
    const main = (): readonly string[] => [...tables.get(4)!.set(setName(4, ID), ["ipv4_addr"], false).elements];
    const markSetsApplied = (): void => {
      for (const name of [setName(4, ID), netSetName(4, ID)])
        tables.get(4)!.set(name, ["ipv4_addr"], name.endsWith("-net")).markApplied(true);
    };

    beforeEach(() => {
      manager.onUpdate(ipSet(ID, "NET", "10.0.0.1/32", "10.0.0.9/32", "10.1.0.0/16"));
      markSetsApplied();
    });

    for (const [title, message] of [
      ["a delta", ipSetDelta(ID, ["10.0.0.0/30"], ["10.0.0.1/32", "10.0.0.9/32"])],
      ["a full update", ipSet(ID, "NET", "10.0.0.0/30", "10.1.0.0/16")],
    ] as const)
      it(`stays in the hash set for one more transaction after ${title}`, () => {
        manager.onUpdate(message);
        manager.completeDeferredWork();
        assert.deepEqual(main(), ["10.0.0.1"]);
        assert.deepEqual(names(4), ["cali40s-abc", "cali40s-abc-net"]);
        assert.equal(manager.hasDeferredRemovals, true);
        shapeChanges.length = 0;
        manager.completeDeferredWork();
        assert.deepEqual(main(), []);
        assert.deepEqual(names(4), ["cali40s-abc-net"]);
        assert.deepEqual([manager.hasDeferredRemovals, shapeChanges], [false, [ID]]);
      });

    it("is not removed if it becomes a member again", () => {
      manager.onUpdate(ipSetDelta(ID, ["10.0.0.0/30"], ["10.0.0.1/32"]));
      manager.completeDeferredWork();
      manager.onUpdate(ipSetDelta(ID, ["10.0.0.1/32"], ["10.0.0.0/30"]));
      manager.completeDeferredWork();
      manager.completeDeferredWork();
      assert.deepEqual(main(), ["10.0.0.1", "10.0.0.9"]);
      assert.equal(manager.hasDeferredRemovals, false);
    });

    describe("conversely, a CIDR that is replaced by one of its addresses", () => {
      const net = (): readonly string[] => [...tables.get(4)!.set(netSetName(4, ID), ["ipv4_addr"], true).elements];

      for (const [title, message] of [
        ["a delta", ipSetDelta(ID, ["10.1.2.3/32"], ["10.1.0.0/16"])],
        ["a full update", ipSet(ID, "NET", "10.0.0.1/32", "10.1.2.3/32")],
      ] as const)
        it(`stays in the interval set for one more transaction after ${title}`, () => {
          manager.onUpdate(message);
          manager.completeDeferredWork();
          assert.deepEqual([net(), manager.hasDeferredRemovals], [["10.1.0.0/16"], true]);
          assert.ok(main().includes("10.1.2.3"));
          manager.completeDeferredWork();
          assert.deepEqual([net(), manager.hasDeferredRemovals], [[], false]);
        });

      it("is removed as soon as an overlapping CIDR is added", () => {
        manager.onUpdate(ipSetDelta(ID, ["10.1.2.3/32", "10.1.128.0/17"], ["10.1.0.0/16"]));
        assert.deepEqual(net(), ["10.1.128.0/17"]);
        manager.onUpdate(ipSetDelta(ID, ["10.1.128.1/32"], ["10.1.128.0/17"]));
        markSetsApplied();
        manager.onUpdate(ipSetDelta(ID, ["10.2.0.0/16"]));
        manager.onUpdate(ipSetDelta(ID, ["10.2.0.1/32"], ["10.2.0.0/16"]));
        assert.deepEqual(net().includes("10.2.0.0/16"), true);
        manager.onUpdate(ipSetDelta(ID, ["10.2.0.0/15"]));
        manager.completeDeferredWork();
        manager.completeDeferredWork();
        assert.deepEqual([net(), manager.hasDeferredRemovals], [["10.2.0.0/15"], false]);
      });
    });

    it("is removed together with its IP set", () => {
      manager.onUpdate(ipSetDelta(ID, ["10.0.0.0/30"], ["10.0.0.1/32"]));
      manager.onUpdate({ msg: "IPSetRemove", id: ID });
      assert.equal(manager.hasDeferredRemovals, false);
      manager.completeDeferredWork();
      assert.deepEqual(main(), []);
    });
  });
});
