import assert from "node:assert/strict";
import { test } from "node:test";
import { API_SERVER, kv, node, renderFor, resource } from "../testing/resources.ts";

test("advertises a Service address that a Node claims, but not a server's or a router's", () => {
  const { text = "", problems } = renderFor(1, [
    node(1),
    node(2, { ipv4Address: "10.96.0.9/24" }),
    resource("BGPPeer", "router", { peerIP: "192.0.2.254", asNumber: 65_000 }),
    ...["10.96.0.9", API_SERVER, "192.0.2.254"].map((ip) => kv({ type: "ServiceAddress", cidr: `${ip}/32` }, {})),
  ]);
  assert.deepEqual(text.match(/\S+(?=\/32 blackhole)/g), ["10.96.0.9"]);
  assert.equal(problems.filter((problem) => problem.includes("not advertised")).length, 2);
});
