import assert from "node:assert/strict";
import { after, before, it } from "node:test";
import type { DataplaneRule, PortRange } from "@bulrush/proto";
import { kernelTests, waitFor } from "@bulrush/testkit";
import { type KernelDataplane, startKernelDataplane } from "../../testing/kernel-dataplane.ts";
import { KernelLab } from "../../testing/kernel-lab.ts";
import { IN_SYNC, ipSet, policy, policyId, profile, rule, tier, workload } from "../../testing/messages.ts";
import { ipv4Packet } from "../../testing/raw-packets.ts";

const ADDRESSES = { a: { 4: "10.65.0.2", 6: "fd65::2" }, b: { 4: "10.65.0.3", 6: "fd65::3" } } as const;
const P = policyId("np/default/p");
const PROTOCOLS = { icmp: 1, tcp: 6, udp: 17, icmpv6: 58, sctp: 132, other: 253 } as const;
/** Each test packet is identified by a TTL that counts up from this value, avoiding the kernel defaults 64 and 255. */
const FIRST_TTL = 100;

type Protocol = keyof typeof PROTOCOLS;
/** A test packet: "family protocol destination-port source-port" or, for ICMP, "family protocol type code". */
type Packet = `${4 | 6} ${Protocol} ${number} ${number}`;

const tcp = { protocol: { name: "tcp" } } as const;
const icmp = { protocol: { name: "icmp" } } as const;
const ports = (...list: readonly (number | readonly [number, number])[]): PortRange[] =>
  list.map((entry) =>
    typeof entry === "number" ? { first: entry, last: entry } : { first: entry[0], last: entry[1] },
  );
const ranges = (from: number): PortRange[] =>
  ports(...Array.from({ length: 30 }, (_, i) => [from + i * 10, from + i * 10 + 4] as const));

/** A packet that is sent last and always allowed. Once it arrives, all earlier allowed packets have arrived too. */
const SENTINEL: Packet = "4 udp 9999 9999";
const SENTINEL_RULE = rule("allow", { protocol: { name: "udp" }, dst_ports: ports(9999) });

const SETS = [
  ipSet("s:a4", "NET", "10.65.0.2/32"),
  ipSet("s:a", "NET", "10.65.0.2/32", "fd65::2/128"),
  ipSet("s:empty", "NET"),
  ipSet("s:every", "NET", "0.0.0.0/0", "::/0"),
  ipSet("s:both-kinds", "NET", "10.65.0.0/28", "203.0.113.7/32", "fd65::/120", "fd99::1/128"),
  ipSet("n:empty", "IP_AND_PORT"),
  ipSet("n:web", "IP_AND_PORT", "10.65.0.3,tcp:80", "10.65.0.3,udp:53", "10.65.0.3,sctp:9", "fd65::3,tcp:80"),
  ipSet("n:from", "IP_AND_PORT", "10.65.0.2,tcp:555", "fd65::2,tcp:555"),
];

/** Policy rules with the packets that they must allow and deny. The tier denies unmatched packets. */
const cases: readonly (readonly [
  title: string,
  rules: readonly DataplaneRule[],
  allowed: readonly Packet[],
  denied: readonly Packet[],
])[] = [
  ["a policy without rules", [], [], ["4 tcp 80 1", "6 tcp 80 1"]],
  ["an IP version match", [rule("allow", { ip_version: 6 })], ["6 tcp 80 1"], ["4 tcp 80 1"]],
  ["an empty IP set", [rule("allow", { src_ip_set_ids: ["s:empty"] })], [], ["4 tcp 80 1", "6 udp 80 1"]],
  ["a negated empty IP set", [rule("allow", { not_src_ip_set_ids: ["s:empty"] })], ["4 tcp 80 1", "6 tcp 80 1"], []],
  ["a negated IPv4-only IP set", [rule("allow", { not_src_ip_set_ids: ["s:a4"] })], ["6 tcp 80 1"], ["4 tcp 80 1"]],
  [
    "a negated IP set that covers all addresses",
    [rule("allow", { not_src_ip_set_ids: ["s:every"] })],
    [],
    ["4 tcp 80 1", "6 tcp 80 1"],
  ],
  [
    "an IP set combined with a negated IP set",
    [rule("allow", { ...tcp, src_ip_set_ids: ["s:both-kinds"], not_src_ip_set_ids: ["s:a4"] })],
    ["6 tcp 80 1"],
    ["4 tcp 80 1", "6 udp 80 1"],
  ],
  [
    "a rule with negated IPv4 CIDRs for IPv4 only",
    [rule("allow", { not_src_net: ["203.0.113.0/24"] })],
    ["4 tcp 80 1"],
    ["6 tcp 80 1"],
  ],
  [
    "a negated protocol name",
    [rule("allow", { not_protocol: { name: "tcp" } })],
    ["4 udp 80 1", "6 sctp 80 1", "4 other 0 0", "4 icmp 8 0"],
    ["4 tcp 80 1", "6 tcp 80 1"],
  ],
  ["a negated protocol number", [rule("allow", { not_protocol: { number: 253 } })], ["4 udp 8 1"], ["6 other 0 0"]],
  [
    "the full port range",
    [rule("allow", { ...tcp, dst_ports: ports([0, 65_535]) })],
    ["4 tcp 0 1", "6 tcp 65535 1"],
    ["4 udp 80 1"],
  ],
  [
    "the negated full port range",
    [rule("allow", { ...tcp, not_dst_ports: ports([0, 65_535]) })],
    [],
    ["4 tcp 1 1", "6 tcp 0 1"],
  ],
  [
    "adjacent, overlapping and duplicate port ranges",
    [rule("allow", { ...tcp, dst_ports: ports([80, 90], [91, 95], [85, 93], 80, 80, 96, [65_530, 65_535]) })],
    ["4 tcp 80 1", "4 tcp 96 1", "6 tcp 94 1", "6 tcp 65530 1"],
    ["4 tcp 79 1", "4 tcp 97 1", "6 tcp 65529 1"],
  ],
  [
    "thirty source and thirty destination port ranges",
    [rule("allow", { ...tcp, src_ports: ranges(1000), dst_ports: ranges(2000) })],
    ["4 tcp 2294 1291", "6 tcp 2000 1000"],
    ["4 tcp 2295 1291", "4 tcp 2294 1295", "6 tcp 2009 1000"],
  ],
  [
    "a port range with thirty excluded subranges",
    [rule("allow", { ...tcp, dst_ports: ports([2000, 2299]), not_dst_ports: ranges(2000) })],
    ["4 tcp 2295 1", "6 tcp 2005 1"],
    ["4 tcp 2294 1", "6 tcp 2000 1", "4 tcp 2300 1"],
  ],
  [
    "negated named ports without a protocol",
    [rule("allow", { not_dst_named_port_ip_set_ids: ["n:web"] })],
    ["4 tcp 81 1", "4 udp 80 1", "4 icmp 8 0", "6 udp 53 1", "6 other 0 0"],
    ["4 tcp 80 1", "4 udp 53 1", "4 sctp 9 1", "6 tcp 80 1"],
  ],
  [
    "a numeric port combined with an empty named port",
    [rule("allow", { ...tcp, dst_ports: ports(81), dst_named_port_ip_set_ids: ["n:empty"] })],
    ["4 tcp 81 1", "6 tcp 81 1"],
    ["4 tcp 80 1"],
  ],
  [
    "named and numeric source ports combined with an IP set",
    [
      rule("allow", {
        ...tcp,
        src_ip_set_ids: ["s:a"],
        src_ports: ports([500, 554]),
        src_named_port_ip_set_ids: ["n:from"],
      }),
    ],
    ["4 tcp 9 555", "6 tcp 9 555", "6 tcp 9 500"],
    ["4 tcp 9 556", "6 udp 9 555"],
  ],
  [
    "an ICMP type and code",
    [rule("allow", { ...icmp, icmp: { type: 8, code: 1 } })],
    ["4 icmp 8 1"],
    ["4 icmp 8 0", "4 icmp 13 1", "6 icmpv6 128 1", "6 icmpv6 8 1"],
  ],
  [
    "a negated ICMPv6 type and code",
    [rule("allow", { protocol: { name: "ICMPv6" }, not_icmp: { type: 128, code: 1 } })],
    ["6 icmpv6 128 0"],
    ["6 icmpv6 128 1", "4 icmp 8 0", "6 tcp 80 1"],
  ],
  [
    "a port without a protocol for TCP, UDP and SCTP",
    [rule("allow", { dst_ports: ports(80) })],
    ["4 tcp 80 1", "6 udp 80 1", "4 sctp 80 1"],
    ["4 icmp 8 0", "6 other 80 1"],
  ],
  [
    "the rules after a Log rule, and profiles after a Pass in the last tier",
    [
      rule("log", { ...tcp, src_net: ["10.0.0.0/8", "11.0.0.0/8"], not_dst_net: ["12.0.0.0/8"], dst_ports: ranges(1) }),
      rule("deny", { ...tcp, dst_ports: ports(80) }),
      rule("pass", tcp),
    ],
    ["4 tcp 81 1", "6 tcp 3 1"],
    ["4 tcp 80 1", "6 tcp 80 1", "4 udp 81 1"],
  ],
];

/**
 * Builds a layer 4 header that conntrack accepts as a new flow. Checksums are omitted; the test disables their check.
 */
function buildPayload(protocol: Protocol, first: number, second: number): Buffer {
  if (protocol === "icmp" || protocol === "icmpv6") {
    // Reuse the ICMP type and code as the echo identifier, so that each packet is a distinct flow.
    return Buffer.from([first, second, 0, 0, first, second, 0, 1]);
  }
  const payload = Buffer.alloc(protocol === "sctp" ? 32 : 20);
  payload.writeUInt16BE(second, 0);
  payload.writeUInt16BE(first, 2);
  // TCP (RFC 9293) needs data offset 5 and SYN, UDP (RFC 768) the length, and SCTP (RFC 9260) an INIT chunk.
  if (protocol === "tcp") payload.set([5 << 4, 2, 0xff, 0xff], 12);
  if (protocol === "udp") payload.writeUInt16BE(payload.length, 4);
  if (protocol === "sctp") payload.set([1, 0, 0, 20, 0, 0, 0, 7, 0, 1, 0, 0, 0, 4, 0, 4, 0, 0, 0, 7], 12);
  return payload;
}

function ipv6Packet(from: Buffer, to: Buffer, protocol: number, payload: Buffer): Buffer {
  const header = Buffer.from([0x60, 0, 0, 0, 0, payload.length, protocol, 0]);
  return Buffer.concat([header, from, to, payload]);
}

const ipv6Bytes = (last: number): Buffer => Buffer.from([0xfd, 0x65, ...Array.from({ length: 13 }, () => 0), last]);

function buildPacket(text: Packet, ttl: number): { readonly type: string; readonly bytes: Buffer } {
  const [family, protocol = "", first, second] = text.split(" ");
  const payload = buildPayload(protocol as Protocol, Number(first), Number(second));
  const number = PROTOCOLS[protocol as Protocol];
  if (family === "6") {
    const bytes = ipv6Packet(ipv6Bytes(2), ipv6Bytes(3), number, payload);
    bytes.writeUInt8(ttl, 7);
    return { type: "86dd", bytes };
  }
  const bytes = ipv4Packet(ADDRESSES.a[4], ADDRESSES.b[4], number, payload);
  // Update the header checksum incrementally (RFC 1624). The TTL is the upper byte of its 16-bit word.
  const sum = (~bytes.readUInt16BE(10) & 0xffff) + ((ttl - bytes.readUInt8(8)) << 8);
  bytes.writeUInt16BE(~((sum & 0xffff) + (sum >> 16)) & 0xffff, 10);
  bytes.writeUInt8(ttl, 8);
  return { type: "0800", bytes };
}

/** Sends packets from pod a to pod b under each case's ingress policy, and records in pod b which packets arrive. */
kernelTests(import.meta.filename, () => {
  let lab: KernelLab;
  let running: KernelDataplane;
  const runInPodB = (command: string, input = ""): string => lab.run(`ip netns exec b ${command}`, input);
  const pod = (name: "a" | "b", tiers: Parameters<typeof workload>[1] = {}) =>
    workload(name, {
      ipv4_nets: [`${ADDRESSES[name][4]}/32`],
      ipv6_nets: [`${ADDRESSES[name][6]}/128`],
      mac: lab.macOf(name),
      profile_ids: ["open"],
      ...tiers,
    });
  const receivedTtls = (): Set<number> => {
    const ttls = new Set<number>();
    for (const family of ["ip", "ip6"])
      for (const [, number] of runInPodB(`nft list set ${family} probe seen`).matchAll(/(?<=[{,]\s*)(\d+)(?=\s*[,}])/g))
        ttls.add(Number(number) + 1);
    return ttls;
  };

  before(async () => {
    lab = new KernelLab();
    lab.addPod("a", ADDRESSES.a[4], ADDRESSES.a[6]);
    lab.addPod("b", ADDRESSES.b[4], ADDRESSES.b[6]);
    lab.run("sysctl -qw net.ipv6.conf.all.forwarding=1");
    running = startKernelDataplane();
    await running.send(...SETS, profile("open", [rule("allow")], [rule("allow")]), pod("a"), pod("b"), IN_SYNC);
    lab.run("sysctl -qw net.netfilter.nf_conntrack_checksum=0");
    const routes = (): string => `${lab.run("ip route")}${lab.run("ip -6 route")}`;
    await waitFor("pods have routes", () =>
      [ADDRESSES.a, ADDRESSES.b].every(
        (addresses) => routes().includes(`${addresses[4]} dev`) && routes().includes(`${addresses[6]} dev`),
      ),
    );
  });
  after(async () => {
    await running.stop();
    lab.close();
  });

  for (const [title, rules, allowed, denied] of cases)
    it(`enforces ${title}`, async () => {
      const expected = [...allowed, SENTINEL];
      await running.send(policy(P, [...rules, SENTINEL_RULE]), pod("b", { tiers: [tier("default", [P])] }));
      // Recreate the probe tables to clear the TTLs that the previous case recorded.
      runInPodB(
        "nft -f -",
        [
          ["ip", "ip ttl"],
          ["ip6", "ip6 hoplimit"],
        ]
          .map(
            ([family, field]) => `add table ${family} probe; delete table ${family} probe; table ${family} probe {
              set seen { typeof ${field}; size 256; flags dynamic; };
              chain c { type filter hook prerouting priority -400; update @seen { ${field} }; }; };`,
          )
          .join("\n"),
      );
      const packets = [...denied, ...expected];
      const macs = `eeeeeeeeeeee${lab.macOf("a").replaceAll(":", "")}`;
      const send = (text: Packet): void => {
        const { bytes, type } = buildPacket(text, FIRST_TTL + packets.indexOf(text));
        lab.sendFrame("a", `${macs}${type}${bytes.toString("hex")}`);
      };
      for (const text of packets) send(text);
      const missing = (): Packet[] => {
        const received = receivedTtls();
        return expected.filter((text) => !received.has(FIRST_TTL + packets.indexOf(text)));
      };
      await waitFor(`${expected.join(", ")} pass`, () => missing().length === 0);
      const received = receivedTtls();
      assert.deepEqual(
        denied.filter((text) => received.has(FIRST_TTL + packets.indexOf(text))),
        [],
      );
    });
});
