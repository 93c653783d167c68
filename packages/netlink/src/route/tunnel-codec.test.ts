import assert from "node:assert/strict";
import { test } from "node:test";
import { AttributeReader } from "../message/attribute-reader.ts";
import { unhex } from "../testing/hex.ts";
import { decodeTunnelData } from "./tunnel-codec.ts";

const IPV6 = "fd000000 00000000 00000000 00000002";

/** The attribute types are those of linux/if_link.h and linux/if_tunnel.h. */
for (const [kind, data, expected] of [
  ["geneve", "08000100 01000000 08000200 c0000202 06000500 17c10000", { remote: "192.0.2.2", port: 6081 }],
  ["geneve", `14000700 ${IPV6} 06000500 1b580000`, { remote: "fd00::2", port: 7000 }],
  ["bareudp", "06000100 19eb0000 06000200 08000000", { port: 6635 }],
  ["gretap", "08000400 00000001 08000600 c0000201 08000700 c0000202", { local: "192.0.2.1", remote: "192.0.2.2" }],
  ["ip6gre", `14000700 ${IPV6}`, { remote: "fd00::2" }],
  ["ipip", "08000100 02000000 08000200 c0000201 08000300 00000000", { local: "192.0.2.1" }],
  ["ip6tnl", `14000300 ${IPV6}`, { remote: "fd00::2" }],
  ["vlan", "06000100 07000000", undefined],
] as const)
  test(`decodes the settings of a ${kind} device as ${JSON.stringify(expected)}`, () => {
    const bytes = unhex(data);
    const attributes = new AttributeReader(new DataView(bytes.buffer), 0, bytes.length);
    assert.deepEqual(decodeTunnelData(kind, attributes), expected);
  });
