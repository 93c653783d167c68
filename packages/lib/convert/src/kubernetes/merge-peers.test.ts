import assert from "node:assert/strict";
import { test } from "node:test";
import { containsCidr, parseCidr } from "@bulrush/ip";
import type { EntityRule } from "@bulrush/model";
import { parseSelector } from "@bulrush/selector";
import fc from "fast-check";
import { normalizeCidr } from "../item/addresses.ts";
import { entitySelector } from "../item/selector.ts";
import { mergePeers } from "./merge-peers.ts";

function contains(outer: string, inner: string): boolean {
  return containsCidr(parseCidr(outer) ?? assert.fail(), parseCidr(inner) ?? assert.fail());
}

void test("merged IP blocks match the same addresses when blocks and exceptions overlap", () => {
  const address = (n: number) => (n < 32 ? `10.0.0.${n}` : `fd00::${n.toString(16)}`);
  const cidr = fc
    .tuple(fc.nat(63), fc.nat(5))
    .map(([n, bits]) => normalizeCidr(`${address(n)}/${(n < 32 ? 32 : 128) - bits}`));
  const block = fc.tuple(cidr, fc.array(cidr, { minLength: 8 })).map(([net, others]) => ({
    nets: [net],
    notNets: others.filter((other) => other !== net && contains(net, other)),
  }));
  const matched = (peers: readonly EntityRule[]) =>
    Array.from({ length: 64 }, (_, n) => address(n)).filter((ip) =>
      peers.some(
        ({ nets, notNets }) => nets?.some((net) => contains(net, ip)) && !notNets?.some((net) => contains(net, ip)),
      ),
    );
  fc.assert(
    fc.property(fc.array(block), (blocks) => assert.deepEqual(matched(mergePeers(blocks, "shop")), matched(blocks))),
    { numRuns: 300 },
  );
});

void test("merged selectors keep the namespaces of each peer", () => {
  const matched = (peers: EntityRule[]) => {
    const [peer = {}, ...rest] = mergePeers(peers, "shop");
    assert.deepEqual(rest, []);
    const selector = parseSelector(entitySelector(peer, "shop"));
    return ["shop/a", "shop/b", "bank/a", "bank/b", "other/b"].filter((pod) => {
      const [namespace = "", app = ""] = pod.split("/");
      return selector.evaluate(
        new Map(Object.entries({ "projectcalico.org/namespace": namespace, "pcns.team": namespace, app })),
      );
    });
  };
  const [a, b, bank] = [
    { selector: "app == 'a'" },
    { selector: "app == 'b'" },
    { namespaceSelector: "team == 'bank'" },
  ];
  assert.deepEqual(matched([a, b]), ["shop/a", "shop/b"]);
  assert.deepEqual(matched([a, { ...b, ...bank }]), ["shop/a", "bank/b"]);
  assert.deepEqual(matched([a, b].map((peer) => ({ ...peer, ...bank }))), ["bank/a", "bank/b"]);
});
