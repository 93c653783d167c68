import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { unhex } from "../testing/hex.ts";
import { arpAnnouncement, arpReply, readArpQuery } from "./arp-frames.ts";

const MAC = unhex("660000000001");
const HEADER = "ffffffffffff 660000000009 0806 0001 0800 06 04";
/** ARP request from 192.0.2.9 for 192.0.2.77 (RFC 826). */
const REQUEST = `${HEADER} 0001 660000000009 c0000209 000000000000 c000024d`;
const PROBE = `${HEADER} 0001 660000000009 00000000 000000000000 c000024d`;

const IGNORED_FRAMES: readonly (readonly [name: string, hex: string])[] = [
  ["a reply", `${HEADER} 0002 660000000009 c0000209 660000000001 c000024d`],
  ["a gratuitous ARP", `${HEADER} 0001 660000000009 c000024d 000000000000 c000024d`],
  ["a request with a multicast sender MAC", `${HEADER} 0001 ffffffffffff c0000209 000000000000 c000024d`],
  ["a non-Ethernet hardware type", `ffffffffffff 660000000009 0806 0006 0800 06 04 0001 ${"00".repeat(20)}`],
  ["a non-IPv4 protocol type", `ffffffffffff 660000000009 0806 0001 86dd 06 04 0001 ${"00".repeat(20)}`],
  ["a RARP request", REQUEST.replace("0806", "8035")],
  ["a truncated request", REQUEST.slice(0, -2)],
  ["an empty frame", ""],
];

describe("readArpQuery()", () => {
  it("parses a request and a probe", () => {
    assert.deepEqual(readArpQuery(unhex(REQUEST)), {
      target: unhex("c000024d"),
      sender: unhex("c0000209"),
      senderMac: unhex("660000000009"),
    });
    assert.deepEqual(readArpQuery(unhex(PROBE))?.sender, unhex("00000000"));
  });

  it("parses a request with Ethernet padding", () => {
    assert.deepEqual(readArpQuery(unhex(`${REQUEST} ${"00".repeat(18)}`)), readArpQuery(unhex(REQUEST)));
  });

  for (const [name, hex] of IGNORED_FRAMES)
    it(`ignores ${name}`, () => {
      assert.equal(readArpQuery(unhex(hex)), undefined);
    });
});

describe("arpReply()", () => {
  for (const [name, request, sender] of [
    ["a request", REQUEST, "c0000209"],
    ["a probe", PROBE, "00000000"],
  ] as const)
    it(`builds a unicast reply to ${name}`, () => {
      const query = readArpQuery(unhex(request));
      assert.ok(query !== undefined);
      const reply = `660000000009 660000000001 0806 0001 0800 06 04 0002 660000000001 c000024d 660000000009 ${sender}`;
      assert.deepEqual(arpReply(MAC, query), unhex(reply));
    });
});

describe("arpAnnouncement()", () => {
  it("builds a broadcast request whose sender and target addresses are equal", () => {
    const frame = "ffffffffffff 660000000001 0806 0001 0800 06 04 0001 660000000001 c000024d 000000000000 c000024d";
    assert.deepEqual(arpAnnouncement(MAC, unhex("c000024d")), unhex(frame));
  });
});
