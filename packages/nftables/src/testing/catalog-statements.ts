import {
  type CatalogEntry,
  ct,
  DROP,
  entry,
  INET,
  IP,
  IP6,
  IPS,
  is,
  meta,
  payload,
  range,
  set,
  TCP,
  TCP_KEY,
  value,
} from "./catalog-entry.ts";

/** Test rules that cover action statements, plus DSCP and ARP matches. */
export const CATALOG_STATEMENTS: readonly CatalogEntry[] = [
  // Verdict, log, limit and reject statements.
  entry(
    IPS,
    [{ kind: "counter" }, { kind: "verdict", verdict: { kind: "accept" } }],
    "counter accept",
    "counter; immediate 0 accept",
  ),
  entry(IPS, [{ kind: "verdict", verdict: { kind: "continue" } }], "continue", "immediate 0 continue"),
  entry(IPS, [{ kind: "verdict", verdict: { kind: "return" } }], "return", "immediate 0 return"),
  entry(
    IPS,
    [{ kind: "verdict", verdict: { kind: "jump", chain: "target" } }],
    "jump target",
    "immediate 0 jump target",
  ),
  entry(
    IPS,
    [{ kind: "verdict", verdict: { kind: "goto", chain: "target" } }],
    "goto target",
    "immediate 0 goto target",
  ),
  entry(
    IPS,
    [{ kind: "log", prefix: "calico-packet: ", level: "info" }],
    'log prefix "calico-packet: " level info',
    'log "calico-packet: " level 6',
  ),
  entry(IPS, [{ kind: "log", prefix: "x ", level: "warn" }], 'log prefix "x "', 'log "x " level 4'),
  entry(
    IPS,
    [{ kind: "nflog", group: 1, prefix: "DPI|tier", snaplen: 80 }],
    'log prefix "DPI|tier" group 1 snaplen 80',
    'log "DPI|tier" group 1 snaplen 80',
  ),
  entry(
    IPS,
    [{ kind: "limit", rate: 10, unit: "second", burst: 5, over: true }, DROP],
    "limit rate over 10/second burst 5 packets drop",
    "limit over 10/1 burst 5; immediate 0 drop",
  ),
  entry(
    IPS,
    [{ kind: "limit", rate: 9999, unit: "day", burst: 9999, over: false }],
    "limit rate 9999/day burst 9999 packets",
    "limit 9999/86400 burst 9999",
  ),
  entry(IP, [{ kind: "reject", with: "icmpx-port-unreachable" }], "reject with icmp port-unreachable", "reject icmp 3"),
  entry(
    IP6,
    [{ kind: "reject", with: "icmpx-port-unreachable" }],
    "reject with icmpv6 port-unreachable",
    "reject icmp 4",
  ),
  entry(
    INET,
    [{ kind: "reject", with: "icmpx-port-unreachable" }],
    "reject with icmpx port-unreachable",
    "reject icmpx 1",
  ),
  entry(
    IPS,
    [TCP, { kind: "reject", with: "tcp-reset" }],
    "meta l4proto tcp reject with tcp reset",
    `${TCP_KEY}; reject tcp-reset 0`,
  ),
  entry(["ip", "ip6"], [{ kind: "notrack" }], "notrack", "notrack"),
  // Rules that set or match DSCP.
  entry(
    IP,
    [{ kind: "set-dscp", family: 4, dscp: 23 }],
    "ip dscp set 0x17",
    "payload load 1 network 0 2; bitwise 1 1 0xff03 0x005c; payload write 1 network 0 2 csum 10",
  ),
  entry(
    IP6,
    [{ kind: "set-dscp", family: 6, dscp: 23 }],
    "ip6 dscp set 0x17",
    "payload load 1 network 0 2; bitwise 1 1 0xf03f 0x05c0; payload write 1 network 0 2",
  ),
  // Rules that prepare a reset.
  entry(
    ["ip", "ip6"],
    [TCP, { kind: "set-reset-flag" }],
    "meta l4proto tcp tcp urgptr set 4 @th,144,16 set @th,96,16 @th,144,8 set 0x0 @th,104,8 set 0x4",
    `${TCP_KEY}; immediate 1 0x0004; payload write 1 transport 18 2 csum 16; payload load 1 transport 12 2; payload write 1 transport 18 2; immediate 1 0x00; payload write 1 transport 18 1; immediate 1 0x04; payload write 1 transport 13 1`,
  ),
  entry(
    IP,
    [TCP, { kind: "restore-destination", family: 4, direction: "original" }],
    "meta l4proto tcp ip daddr set ct original ip daddr tcp dport set ct original proto-dst",
    `${TCP_KEY}; ct load 20 1 tuple 0; payload write 1 network 16 4 csum 10 pseudo; ct load 12 1 tuple 0; payload write 1 transport 2 2 csum 16`,
  ),
  entry(
    IP6,
    [TCP, { kind: "restore-destination", family: 6, direction: "reply" }],
    "meta l4proto tcp ip6 daddr set ct reply ip6 daddr tcp dport set ct reply proto-dst",
    `${TCP_KEY}; ct load 22 1 tuple 1; payload write 1 network 24 16 pseudo; ct load 12 1 tuple 1; payload write 1 transport 2 2 csum 16`,
  ),
  // NAT statements.
  entry(["ip", "ip6"], [{ kind: "masquerade", fullyRandom: false }], "masquerade", "masq 0", "nat-postrouting"),
  entry(
    ["ip", "ip6"],
    [{ kind: "masquerade", fullyRandom: true }],
    "masquerade fully-random",
    "masq 16",
    "nat-postrouting",
  ),
  entry(
    ["ip", "ip6"],
    [TCP, { kind: "masquerade", fullyRandom: true, ports: { first: 100, last: 200 } }],
    "meta l4proto tcp masquerade to :100-200 fully-random",
    `${TCP_KEY}; immediate 1 0x0064; immediate 2 0x00c8; masq 16 ports 1 2`,
    "nat-postrouting",
  ),
  entry(
    IP,
    [{ kind: "nat", type: "snat", address: "192.0.2.1" }],
    "snat to 192.0.2.1",
    "immediate 1 0xc0000201; nat snat 4 1 1 flags 0",
    "nat-postrouting",
  ),
  entry(
    IP,
    [TCP, { kind: "nat", type: "snat", address: "192.0.2.1", ports: { first: 5, last: 9 } }],
    "meta l4proto tcp snat to 192.0.2.1:5-9",
    `${TCP_KEY}; immediate 1 0xc0000201; immediate 2 0x0005; immediate 3 0x0009; nat snat 4 1 1 ports 2 3 flags 0`,
    "nat-postrouting",
  ),
  entry(
    IP,
    [TCP, { kind: "nat", type: "dnat", address: "192.0.2.1", ports: { first: 80, last: 80 } }],
    "meta l4proto tcp dnat to 192.0.2.1:80",
    `${TCP_KEY}; immediate 1 0xc0000201; immediate 2 0x0050; nat dnat 4 1 1 ports 2 2 flags 0`,
    "nat-prerouting",
  ),
  entry(
    IP6,
    [{ kind: "nat", type: "dnat", address: "fd00::1" }],
    "dnat to fd00::1",
    "immediate 1 0xfd000000000000000000000000000001; nat dnat 6 1 1 flags 0",
    "nat-prerouting",
  ),
  entry(
    IP6,
    [TCP, { kind: "nat", type: "dnat", address: "fd00::1", ports: { first: 80, last: 80 } }],
    "meta l4proto tcp dnat to [fd00::1]:80",
    `${TCP_KEY}; immediate 1 0xfd000000000000000000000000000001; immediate 2 0x0050; nat dnat 6 1 1 ports 2 2 flags 0`,
    "nat-prerouting",
  ),
  // Rules that read conntrack tuples or change sets.
  entry(
    IP,
    [TCP, is(ct("original proto-dst"), range(80, 443)), is(ct("reply ip saddr"), value("10.0.0.1"))],
    "meta l4proto tcp ct original proto-dst 80-443 ct reply ip saddr 10.0.0.1",
    `${TCP_KEY}; ct load 12 1 tuple 0; cmp gte 1 0x0050; cmp lte 1 0x01bb; ct load 19 1 tuple 1; cmp eq 1 0x0a000001`,
  ),
  entry(
    IP6,
    [is(ct("original ip6 daddr"), set("hosts6")), is(ct("reply ip6 saddr"), set("hosts6"))],
    "ct original ip6 daddr @hosts6 ct reply ip6 saddr @hosts6",
    "ct load 22 1 tuple 0; lookup 1 @hosts6; ct load 21 1 tuple 1; lookup 1 @hosts6",
  ),
  entry(
    IP,
    [
      {
        kind: "update-set",
        set: "timed4",
        key: { kind: "concat", parts: [{ kind: "constant", value: 5 }, ct("original ip daddr")] },
        timeoutMs: 4000,
      },
    ],
    "update @timed4 { meta mark & 0x00000000 | 0x00000005 . ct original ip daddr timeout 4000ms }",
    "meta load 3 1; bitwise 1 1 0x00000000 0x05000000; ct load 20 9 tuple 0; dynset 1 1 @timed4 4000 flags 0",
  ),
  entry(
    IP,
    [
      is({ kind: "raw", offset: 8, bytes: 1 }, value(0)),
      {
        kind: "update-set",
        set: "timed4",
        key: { kind: "concat", parts: [meta("mark"), payload("ip daddr")] },
        timeoutMs: 0,
      },
    ],
    "@th,64,8 0 delete @timed4 { meta mark . ip daddr }",
    "payload load 1 transport 8 1; cmp eq 1 0x00; meta load 3 1; payload load 9 network 16 4; dynset 2 1 @timed4 0 flags 0",
  ),
  // Rules that match ARP fields.
  entry(
    ["arp"],
    [is(payload("arp operation"), value("reply")), is(payload("arp saddr ip"), value("10.0.0.1")), DROP],
    "arp operation reply arp saddr ip 10.0.0.1 drop",
    "payload load 1 network 6 2; cmp eq 1 0x0002; payload load 1 network 14 4; cmp eq 1 0x0a000001; immediate 0 drop",
  ),
];
