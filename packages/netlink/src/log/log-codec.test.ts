import assert from "node:assert/strict";
import { describe, it, test } from "node:test";
import { MessageReader } from "../message/message-reader.ts";
import { MessageWriter } from "../message/message-writer.ts";
import { fuzzReader } from "../testing/fuzz.ts";
import { hexLines, unhex } from "../testing/hex.ts";
import { decodeLogPacket, writeBindGroup } from "./log-codec.ts";
import type { LogPacket } from "./log-packet.ts";
import { readHeaders } from "./packet-headers.ts";

/** NFLOG config message that binds group 2 and copies 128 bytes per packet (linux/netfilter/nfnetlink_log.h). */
const BIND = `30000000 01040500 07000000 00000000
  00000002
  05000100 01000000
  0a000200 00000080 02000000
  08000500 00000001`;

/** Returns a hex-encoded 20-byte IPv4 header (RFC 791) from 10.65.0.2 to 10.65.0.3. */
const ip4 = (protocol: string, fragment = "4000"): string =>
  `45000034 0001${fragment} 40${protocol}0000 0a410002 0a410003`;
/** Returns a hex-encoded IPv6 header (RFC 8200) from fd00::2 to fd00::3. */
const ip6 = (next: string): string =>
  `60000000 0014${next}40 fd000000 00000000 00000000 00000002 fd000000 00000000 00000000 00000003`;
const V4 = { source: "10.65.0.2", destination: "10.65.0.3" } as const;
const V6 = { source: "fd00::2", destination: "fd00::3" } as const;
const PORTS = { sourcePort: 40000, destinationPort: 80 } as const;
const PORT_BYTES = "9c400050";

type Headers = ReturnType<typeof readHeaders>;
const HEADERS: readonly (readonly [string, string, Headers])[] = [
  ["TCP over IPv4", `${ip4("06")} ${PORT_BYTES}`, { ...V4, protocol: 6, ...PORTS }],
  ["a TCP SYN", `${ip4("06")} ${PORT_BYTES} 00000001 00000000 5002`, { ...V4, protocol: 6, ...PORTS, isSyn: true }],
  ["a TCP ACK", `${ip6("06")} ${PORT_BYTES} 00000001 00000001 5018`, { ...V6, protocol: 6, ...PORTS, isSyn: false }],
  ["UDP over IPv6", `${ip6("11")} ${PORT_BYTES}`, { ...V6, protocol: 17, ...PORTS }],
  ["SCTP over IPv4", `${ip4("84")} ${PORT_BYTES}`, { ...V4, protocol: 132, ...PORTS }],
  ["ICMP echo", `${ip4("01")} 08000000`, { ...V4, protocol: 1, icmp: { type: 8, code: 0 } }],
  ["ICMPv6 port unreachable", `${ip6("3a")} 01040000`, { ...V6, protocol: 58, icmp: { type: 1, code: 4 } }],
  ["a protocol without ports", `${ip4("fd")} ${PORT_BYTES}`, { ...V4, protocol: 253 }],
  ["ports after IPv4 options", `46${ip4("06").slice(2)} 01010101 ${PORT_BYTES}`, { ...V4, protocol: 6, ...PORTS }],
  ["no ports from a non-initial IPv4 fragment", `${ip4("06", "2005")} ${PORT_BYTES}`, { ...V4, protocol: 6 }],
  [
    "ports after IPv6 extension headers",
    `${ip6("00")} 3c000000 00000000 06000000 00000000 ${PORT_BYTES}`,
    { ...V6, protocol: 6, ...PORTS },
  ],
  [
    "ports from the first IPv6 fragment",
    `${ip6("2c")} 06000001 00000000 ${PORT_BYTES}`,
    { ...V6, protocol: 6, ...PORTS },
  ],
  ["no ports from a non-initial IPv6 fragment", `${ip6("2c")} 06000008 00000000 ${PORT_BYTES}`, { ...V6, protocol: 6 }],
  ["no ports from a packet truncated after the IP header", ip4("06"), { ...V4, protocol: 6 }],
  ["nothing from a truncated IPv4 header", ip4("06").slice(0, 20), undefined],
  ["nothing from a truncated IPv6 header", ip6("06").slice(0, 40), undefined],
  ["nothing from a non-IP packet", "00010800 06040001", undefined],
  ["nothing from empty input", "", undefined],
];

describe("readHeaders() reads", () => {
  for (const [name, bytes, expected] of HEADERS)
    it(name, () => {
      assert.deepEqual(readHeaders(unhex(bytes)), expected);
    });
});

test("writeBindGroup() binds and configures a group in one message", () => {
  const writer = new MessageWriter(64);
  writeBindGroup(writer, 7, 2, 128);
  assert.equal(hexLines(writer.bytes), hexLines(unhex(BIND)));
});

function read(hex: string): LogPacket | undefined {
  const reader = new MessageReader(unhex(hex));
  assert.ok(reader.next());
  return decodeLogPacket(reader);
}

const PACKET_ATTRIBUTES = `08000100 08000200
  0c000a00 44495230 7c706100
  08000400 00000005
  08000500 00000006
  08000200 00010000
  1c000900 ${ip4("06")} ${PORT_BYTES}`;

test("decodeLogPacket() reads the prefix and the headers", () => {
  assert.partialDeepStrictEqual(read(`5c000000 00040000 00000000 00000000 02000001 ${PACKET_ATTRIBUTES}`), {
    prefix: "DIR0|pa",
    ...V4,
    protocol: 6,
    ...PORTS,
  });
});

test("decodeLogPacket() ignores other message types and packets without addresses", () => {
  assert.equal(read(`5c000000 01040000 00000000 00000000 02000001 ${PACKET_ATTRIBUTES}`), undefined);
  assert.equal(read("1c000000 00040000 00000000 00000000 02000001 08000100 08000200"), undefined);
});

test("decodeLogPacket() throws only NetlinkError on random input", () => {
  fuzzReader([0x400], (message) => decodeLogPacket(message));
});
