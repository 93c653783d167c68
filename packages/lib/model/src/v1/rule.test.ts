import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { formatPath } from "../issue.ts";
import { validate } from "../schema/validate.ts";
import { rule as schema } from "./rule.ts";

const SIDES = ["src", "dst"] as const;

describe("the v1 rule schema accepts", () => {
  const rows: readonly unknown[] = [
    {},
    { action: "" },
    ...["allow", "deny", "log", "next-tier", "pass"].map((action) => ({ action })),
    { ip_version: 4 },
    { ip_version: 6 },
    ...[1, 255, "tcp", "udp", "icmp", "icmpv6", "sctp", "udplite"].flatMap((protocol) => [
      { protocol },
      { "!protocol": protocol },
    ]),
    { protocol: "icmp", icmp_type: 0, icmp_code: 0 },
    { protocol: "icmp", icmp_type: 254, icmp_code: 255 },
    { protocol: "icmp", "!icmp_type": 254, "!icmp_code": 255 },
    ...SIDES.flatMap((side) => [
      { [`${side}_net`]: "10.0.0.0/8" },
      { [`${side}_net`]: "" },
      { [`${side}_nets`]: ["10.0.0.0/8", "fd00::/8", "10.0.0.1"] },
      { [`!${side}_nets`]: ["0.0.0.0/0"] },
      { [`${side}_nets`]: [] },
      { [`${side}_selector`]: "a == 'b'" },
      { [`!${side}_selector`]: "" },
      { protocol: "tcp", [`${side}_ports`]: [1, 65535, "10:20", "7", "http"] },
      { protocol: 132, [`!${side}_ports`]: [80] },
      { [`${side}_ports`]: ["http"] },
      { [`${side}_service`]: "svc", [`${side}_service_ns`]: "ns" },
      { [`orig_${side}_selector`]: "has(a)", [`orig_${side}_service_acct_names`]: ["default"] },
    ]),
    { http: { methods: ["GET"], paths: [{ exact: "/a" }, { prefix: "/b" }] } },
    { metadata: { annotations: new Map([["a", "b"]]) } },
    { action: "allow", protocol: null, src_nets: null },
    { log_prefix: "x" },
  ];
  for (const rule of rows) it(JSON.stringify(rule), () => assert.deepEqual(validate(schema, rule), []));
});

describe("the v1 rule schema rejects", () => {
  const rows: readonly (readonly [rule: unknown, path: string])[] = [
    [null, ""],
    ["allow", ""],
    [{ action: "Allow" }, "action"],
    [{ action: 1 }, "action"],
    [{ ip_version: 5 }, "ip_version"],
    [{ protocol: 0 }, "protocol"],
    [{ protocol: 256 }, "protocol"],
    [{ protocol: "TCP" }, "protocol"],
    [{ "!protocol": "x" }, "!protocol"],
    [{ icmp_type: 255 }, "icmp_type"],
    [{ icmp_type: -1 }, "icmp_type"],
    [{ icmp_type: 1, icmp_code: 256 }, "icmp_code"],
    [{ icmp_code: 1 }, "icmp_code"],
    [{ "!icmp_code": 1 }, "!icmp_code"],
    ...SIDES.flatMap((side): [unknown, string][] => [
      [{ [`${side}_net`]: "10.0.0.0/33" }, `${side}_net`],
      [{ [`${side}_nets`]: ["10.0.0.0/8", "10.256.0.0/16"] }, `${side}_nets[1]`],
      [{ [`${side}_nets`]: [""] }, `${side}_nets[0]`],
      [{ [`${side}_nets`]: "10.0.0.0/8" }, `${side}_nets`],
      [{ [`!${side}_nets`]: [7] }, `!${side}_nets[0]`],
      [{ [`${side}_selector`]: "a = b" }, `${side}_selector`],
      [{ [`!${side}_selector`]: "(" }, `!${side}_selector`],
      [{ protocol: "tcp", [`${side}_ports`]: [0] }, `${side}_ports[0]`],
      [{ protocol: "tcp", [`${side}_ports`]: [65536] }, `${side}_ports[0]`],
      [{ protocol: "tcp", [`${side}_ports`]: ["20:10"] }, `${side}_ports[0]`],
      [{ protocol: "tcp", [`${side}_ports`]: [1.5] }, `${side}_ports[0]`],
      [{ protocol: "tcp", [`${side}_ports`]: ["Not_A_Name"] }, `${side}_ports[0]`],
      [{ [`${side}_ports`]: [80] }, `${side}_ports`],
      [{ [`${side}_ports`]: ["http", "80:90"] }, `${side}_ports`],
      [{ protocol: "icmp", [`${side}_ports`]: ["http"] }, `${side}_ports`],
      [{ protocol: 7, [`!${side}_ports`]: [80] }, `!${side}_ports`],
      [{ [`${side}_service`]: 1 }, `${side}_service`],
      [{ [`orig_${side}_selector`]: "(" }, `orig_${side}_selector`],
      [{ [`orig_${side}_namespace_selector`]: "(" }, `orig_${side}_namespace_selector`],
      [{ [`orig_not_${side}_selector`]: "(" }, `orig_not_${side}_selector`],
      [{ [`${side}_tag`]: "x" }, `${side}_tag`],
    ]),
    [{ http: { methods: "GET" } }, "http.methods"],
    [{ http: { paths: [{ exact: "/a", prefix: "/b" }] } }, "http.paths[0]"],
    [{ http: { hosts: [] } }, "http.hosts"],
    [{ metadata: "x" }, "metadata"],
    [{ domains: ["example.com"] }, "domains"],
  ];
  for (const [rule, path] of rows) {
    it(JSON.stringify(rule), () => {
      const issues = validate(schema, rule);
      assert.deepEqual(
        issues.map((issue) => formatPath(issue.path)),
        [path],
      );
    });
  }
});
