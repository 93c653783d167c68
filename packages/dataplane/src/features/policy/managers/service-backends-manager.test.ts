import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { ToDataplane } from "@bulrush/proto";
import { createDesiredTables } from "../../../kernel/nftables/tables.ts";
import { ipSet, ipSetDelta } from "../../../testing/messages.ts";
import { defineRecheckSets, LISTS } from "../render/recheck/sets.ts";
import { ServiceBackendsManager } from "./service-backends-manager.ts";

const WEB = "svcnoport:web";
const [A, B] = ["10.65.1.1", "10.65.1.2"];
const vacant = (address: string): ToDataplane => ({ msg: "AddressNotices", owned: [], vacant: [address] });
const owned = (address: string): ToDataplane => ({ msg: "AddressNotices", owned: [address], vacant: [] });
const leaves = (address: string) => ipSetDelta(WEB, [], [address]);

function start(...messages: ToDataplane[]) {
  const tables = createDesiredTables(true);
  for (const [family, table] of tables) defineRecheckSets(table, family);
  const manager = new ServiceBackendsManager(tables);
  for (const message of messages) manager.onUpdate(message);
  const elements = (family: 4 | 6, name: string) => [...(tables.get(family)?.definedSet(name).state().elements ?? [])];
  /** Returns the elements without the hash of their IP set. */
  const backends = (family: 4 | 6 = 4, name: string = LISTS.backends) =>
    elements(family, name)
      .map((element) => element.split(" . ").slice(2).join(" . "))
      .sort();
  return { backends, elements, manager };
}

describe("ServiceBackendsManager", () => {
  const released: ToDataplane = { msg: "AddressesReleased", addresses: [A], reassigned: [] };
  const cases: [string, ToDataplane[], string[]][] = [
    ["keeps a backend that leaves its Service", [leaves(A)], [A, B]],
    ["keeps a backend that a full update omits", [ipSet(WEB, "NET", B)], [A, B]],
    ["keeps a current backend whose pod is gone", [vacant(A)], [A, B]],
    ["forgets a former backend when its pod is gone", [leaves(A), vacant(A)], [B]],
    ["forgets a former backend when its local pod is gone", [leaves(A), released], [B]],
    ["forgets a backend that leaves after its pod is gone", [vacant(A), leaves(A)], [B]],
    ["keeps a backend whose address has an owner again when it leaves", [vacant(A), owned(A), leaves(A)], [A, B]],
    ["treats a backend that returns as current", [leaves(A), ipSetDelta(WEB, [A]), vacant(A)], [A, B]],
    ["forgets a Service that no rule names", [leaves(A), { msg: "IPSetRemove", id: WEB }], []],
    [
      "ignores the IP set of a selector",
      [ipSet("s:web", "NET", "10.65.1.3"), ipSetDelta("s:web", ["10.65.1.4"])],
      [A, B],
    ],
  ];
  for (const [title, messages, expected] of cases)
    it(title, () => assert.deepEqual(start(ipSet(WEB, "NET", A, B), ...messages).backends(), expected));

  it("lists the ports of backends in the table of their family", () => {
    const { backends } = start(ipSet("svc:web", "IP_AND_PORT", `${A},tcp:80`, "fd65::1,udp:53", "invalid"));
    assert.deepEqual(backends(4, LISTS.backendPorts), [`${A} . tcp . 80`]);
    assert.deepEqual(backends(6, LISTS.backendPorts), ["fd65::1 . udp . 53"]);
    assert.deepEqual(backends(), []);
  });

  it("forgets the oldest of more than 4,096 former backends", () => {
    const others = Array.from({ length: 4096 }, (_, i) => `10.70.${i >> 8}.${i & 255}`);
    const { backends } = start(ipSet(WEB, "NET", A, ...others), leaves(A), ipSetDelta(WEB, [], others));
    assert.deepEqual(backends(), others.toSorted());
  });

  it("adopts the previous run's backends as former ones, if a rule still names their Service", () => {
    const previous = start(ipSet(WEB, "NET", A, B), ipSet("svcnoport:gone", "NET", "10.65.1.3"));
    const { backends, manager } = start(ipSet(WEB, "NET", B));
    manager.adopt(previous.elements);
    assert.deepEqual(backends(), [A, B]);
    for (const address of [A, B]) manager.onUpdate(vacant(address));
    assert.deepEqual(backends(), [B]);
  });
});
