import assert from "node:assert/strict";
import { describe, it } from "node:test";
import fc from "fast-check";
import { unhex } from "../testing/hex.ts";
import { ndpAnnouncement, ndpReply, readNdpQuery, solicitedNodeGroup } from "./ndp-frames.ts";

const MAC = unhex("660000000001");
const FROM = unhex("fe800000000000000000000000000001");
/** The target address of the test solicitations, fd00:9::77. */
const TARGET_HEX = "fd000009000000000000000000000077";
const TARGET = unhex(TARGET_HEX);

/** The solicited-node multicast group of the target address. */
const GROUP_HEX = "ff0200000000000000000001ff000077";
const SOURCE_HEX = "fe800000000000000000000000000009";
const SOLICITATION = `3333ff000077 660000000009 86dd 60000000 0020 3a ff ${SOURCE_HEX} ${GROUP_HEX}
  87 00 1714 00000000 ${TARGET_HEX} 01 01 660000000009`;
const PROBE = `3333ff000077 660000000009 86dd 60000000 0018 3a ff ${"00".repeat(16)} ${GROUP_HEX}
  87 00 7cb0 00000000 ${TARGET_HEX}`;

const IGNORED_FRAMES: readonly (readonly [name: string, hex: string])[] = [
  ["a solicitation with a hop limit below 255", SOLICITATION.replace("3a ff", "3a fe")],
  ["an advertisement", SOLICITATION.replace("87 00", "88 00")],
  ["a nonzero ICMPv6 code", SOLICITATION.replace("87 00", "87 01")],
  ["an invalid checksum", SOLICITATION.replace("1714", "1715")],
  ["a truncated solicitation", SOLICITATION.slice(0, -2)],
  ["a payload too short for a target address", SOLICITATION.replace("0020 3a", "0010 3a")],
  ["UDP", SOLICITATION.replace("3a ff", "11 ff")],
  ["IPv4", SOLICITATION.replace("86dd", "0800")],
  ["a multicast target", PROBE.replaceAll(TARGET_HEX, "ff020000000000000000000000000001").replace("7cb0", "7b2d")],
  ["an empty frame", ""],
];

describe("readNdpQuery()", () => {
  it("parses a solicitation and a duplicate address detection probe", () => {
    assert.deepEqual(readNdpQuery(unhex(SOLICITATION)), {
      target: TARGET,
      source: unhex(SOURCE_HEX),
      sourceMac: unhex("660000000009"),
    });
    assert.deepEqual(readNdpQuery(unhex(PROBE))?.source, new Uint8Array(16));
  });

  for (const [name, hex] of IGNORED_FRAMES)
    it(`ignores ${name}`, () => {
      assert.equal(readNdpQuery(unhex(hex)), undefined);
    });
});

describe("readNdpQuery() with corrupted frames", () => {
  it("returns the original addresses or undefined", () => {
    const original = unhex(SOLICITATION);
    const change = fc.record({ offset: fc.nat(original.length - 1), value: fc.nat(255) });
    fc.assert(
      fc.property(fc.array(change, { maxLength: 3 }), fc.nat(original.length), (changes, length) => {
        const frame = original.slice(0, length);
        for (const { offset, value } of changes) if (offset < length) frame[offset] = value;
        const query = readNdpQuery(frame);
        // The checksum detects any single corrupted byte, but several corruptions can cancel out.
        if (query === undefined || changes.length > 1) return;
        assert.deepEqual(query.target, TARGET);
        assert.deepEqual(query.source, unhex(SOURCE_HEX));
      }),
    );
  });
});

describe("ndpReply()", () => {
  it("builds a unicast advertisement with the MAC address and the Solicited and Override flags", () => {
    const query = readNdpQuery(unhex(SOLICITATION));
    assert.ok(query !== undefined);
    const frame = `660000000009 660000000001 86dd 60000000 0020 3a ff fe800000000000000000000000000001 ${SOURCE_HEX}
      88 00 b515 60000000 ${TARGET_HEX} 02 01 660000000001`;
    assert.deepEqual(ndpReply(MAC, FROM, query), unhex(frame));
  });

  it("replies to all nodes when the source address is unspecified", () => {
    const query = readNdpQuery(unhex(PROBE));
    assert.ok(query !== undefined);
    assert.deepEqual(ndpReply(MAC, FROM, query), ndpAnnouncement(MAC, FROM, TARGET));
  });
});

describe("ndpAnnouncement()", () => {
  it("builds an unsolicited advertisement to all nodes", () => {
    const frame = `333300000001 660000000001 86dd 60000000 0020 3a ff fe800000000000000000000000000001
      ff020000000000000000000000000001 88 00 f49b 20000000 ${TARGET_HEX} 02 01 660000000001`;
    assert.deepEqual(ndpAnnouncement(MAC, FROM, TARGET), unhex(frame));
  });
});

describe("solicitedNodeGroup()", () => {
  it("is ff02::1:ff00:0/104 with the address's last three bytes (RFC 4291)", () => {
    assert.deepEqual(solicitedNodeGroup(TARGET), unhex(GROUP_HEX));
    const long = unhex("20010db8000000000000000000abcdef");
    assert.deepEqual(solicitedNodeGroup(long), unhex("ff0200000000000000000001ffabcdef"));
  });
});
