import assert from "node:assert/strict";
import { test } from "node:test";
import type { Update } from "@bulrush/model";
import { kv, node, renderFor, resource } from "../testing/resources.ts";
import type { BirdConfig } from "./render.ts";

const ROUTER = resource("BGPPeer", "router", { peerIP: "192.0.2.254", asNumber: 65_000 });
const advertised = ({ text = "" }: BirdConfig) =>
  text.match(/[\d.]+\/\d+(?= blackhole)/g)?.filter((net) => net.includes(".")) ?? [];

test("advertises a Service address that a Node claims, but not a router's", () => {
  const rendered = renderFor(1, [
    node(1),
    node(2, { ipv4Address: "10.96.0.9/24" }),
    ROUTER,
    ...["10.96.0.9", "192.0.2.254"].map((ip) => kv({ type: "ServiceAddress", cidr: `${ip}/32` }, {})),
  ]);
  assert.deepEqual(advertised(rendered), ["10.65.1.0/24", "10.96.0.9/32"]);
  assert.match(rendered.problems.join(), /192.0.2.254\/32 .*not advertised/);
});

test("advertises a Service range as written, although it has the nodes and the router", () => {
  const settings = resource("BGPConfiguration", "default", { serviceExternalIPs: [{ cidr: "192.0.2.0/24" }] });
  assert.deepEqual(advertised(renderFor(1, [node(1), ROUTER, settings])), ["10.65.1.0/24", "192.0.2.0/24"]);
});

test("refuses a whole pod CIDR that overlaps the nodes' network, but not on one Node's word", () => {
  const far = (id: number) => node(id, { ipv4Address: `198.18.0.${id}/24` });
  const pod = (id: number) => resource("BGPPeer", `pod${id}`, { peerIP: `198.18.0.${id}`, asNumber: 1 });
  const cases: [cidr: string, others: Update[], isRouted: boolean][] = [
    ["192.0.2.128/25", [], true],
    ["192.0.2.128/25", [ROUTER], false],
    ["192.0.2.128/25", [node(130)], false],
    ["198.18.0.0/24", [far(2)], true],
    ["198.18.0.0/24", [far(2), far(3)], false],
    ["198.18.0.0/24", [pod(2), pod(3)], true],
  ];
  for (const [cidr, others, isRouted] of cases) {
    const rendered = renderFor(1, [node(1, {}, {}, [cidr]), ...others]);
    assert.deepEqual(advertised(rendered), isRouted ? [cidr] : []);
    assert.equal(/pod CIDR .* covers/.test(rendered.problems.join()), !isRouted);
  }
});

test("keeps the sessions of a deleted Node, and advertises nothing", () => {
  const others = [ROUTER, resource("BGPConfiguration", "default", { serviceClusterIPs: [{ cidr: "10.96.0.0/16" }] })];
  const before = renderFor(1, [node(1), ...others]);
  assert.equal(advertised(before).length, 2);
  const after = renderFor(1, others, undefined, before);
  assert.deepEqual([advertised(after), after.sessions], [[], before.sessions]);
  assert.match(after.problems.join(), /Node does not exist/);
});
