import assert from "node:assert/strict";
import { test } from "node:test";
import type { DataplaneRule } from "@bulrush/proto";
import { testConfig } from "../../testing/config.ts";
import { ipSet, policy, policyId, rule, tier, workload } from "../../testing/messages.ts";
import { type FirstPacket, PacketEvaluator } from "../../testing/packet-evaluator.ts";
import { renderRuleset } from "./render-ruleset.ts";

const P = policyId("np/default/p");
const POD = "10.65.0.2";
const PEER = "10.65.9.9";
const PROTOCOLS = { tcp: 6, udp: 17, sctp: 132 } as const;
type Protocol = keyof typeof PROTOCOLS;
/** A named port that resolves to TCP 5000 and UDP 5001 on both the pod and its peer. */
const NAMED = ipSet(
  "n:web",
  "IP_AND_PORT",
  ...[POD, PEER].flatMap((address) => [`${address},tcp:5000`, `${address},udp:5001`]),
);
const isNamed = (protocol: Protocol, port: number): boolean =>
  (protocol === "tcp" && port === 5000) || (protocol === "udp" && port === 5001);

/** Returns a predicate that tests whether an allow rule with these fields admits a packet to the pod. */
function allows(fields: Partial<DataplaneRule>): (packet: Partial<FirstPacket>) => boolean {
  const messages = [NAMED, policy(P, [rule("allow", fields)]), workload("a", { tiers: [tier("default", [P])] })];
  const evaluator = new PacketEvaluator(renderRuleset(messages, testConfig())[0] ?? assert.fail());
  const defaults: FirstPacket = {
    family: 4,
    inInterface: "eth0",
    outInterface: "calia",
    source: PEER,
    destination: POD,
    protocol: 6,
    sourcePort: 9999,
    destinationPort: 9999,
    status: 0,
  };
  return (packet) => {
    const verdict = evaluator.evaluate({ ...defaults, ...packet }, [["filter-FORWARD"]]);
    assert.notEqual(verdict, "unknown");
    return verdict === "accept";
  };
}

for (const side of ["src", "dst"] as const)
  for (const negated of [false, true])
    for (const count of [0, 1, 16])
      for (const named of [false, true]) {
        if (count === 0 && !named) continue;
        const numbers = Array.from({ length: count }, (_, i) => 1000 + 2 * i);
        const title = `${count} ports${named ? " and a named port" : ""}, ${side}${negated ? ", negated" : ""}`;
        test(`matches exactly the listed ports: ${title}`, () => {
          const prefix = negated ? (`not_${side}` as const) : side;
          for (const protocol of Object.keys(PROTOCOLS) as Protocol[]) {
            const passes = allows({
              protocol: { name: protocol },
              ...(count > 0 ? { [`${prefix}_ports`]: numbers.map((number) => ({ first: number, last: number })) } : {}),
              ...(named ? { [`${prefix}_named_port_ip_set_ids`]: ["n:web"] } : {}),
            });
            for (const port of [999, 1000, 1001, 1028, 1030, 1031, 5000, 5001, 5002]) {
              const isListed = numbers.includes(port) || (named && isNamed(protocol, port));
              const packet = {
                protocol: PROTOCOLS[protocol],
                [side === "src" ? "sourcePort" : "destinationPort"]: port,
              };
              assert.equal(passes(packet), isListed !== negated, `${protocol} ${port}`);
            }
            const other = protocol === "tcp" ? PROTOCOLS.udp : PROTOCOLS.tcp;
            assert.equal(passes({ protocol: other, destinationPort: 1000, sourcePort: 1000 }), false);
          }
        });
      }

test("a named port does not match the same number in another protocol", () => {
  const passes = allows({ protocol: { name: "tcp" }, dst_named_port_ip_set_ids: ["n:web"] });
  assert.deepEqual([passes({ destinationPort: 5000 }), passes({ destinationPort: 5001 })], [true, false]);
});

test("a named port uses its own protocol when the rule has none", () => {
  const passes = allows({ dst_named_port_ip_set_ids: ["n:web"] });
  assert.equal(passes({ protocol: PROTOCOLS.tcp, destinationPort: 5000 }), true);
  assert.equal(passes({ protocol: PROTOCOLS.udp, destinationPort: 5001 }), true);
  assert.equal(passes({ protocol: PROTOCOLS.udp, destinationPort: 5000 }), false);
  assert.equal(passes({ protocol: PROTOCOLS.sctp, destinationPort: 5000 }), false);
});

test("matches exactly the listed ports when a rule has thousands", () => {
  const numbers = Array.from({ length: 5000 }, (_, i) => 2 * i + 1);
  const ports = numbers.map((number) => ({ first: number, last: number }));
  const passes = allows({ protocol: { name: "tcp" }, dst_ports: ports });
  const passesNegated = allows({ protocol: { name: "tcp" }, not_dst_ports: ports });
  for (const port of [1, 2, 4999, 5000, 9997, 9998, 9999, 10_000, 65_535]) {
    const isListed = port % 2 === 1 && port < 10_000;
    assert.equal(passes({ destinationPort: port }), isListed, String(port));
    assert.equal(passesNegated({ destinationPort: port }), !isListed, String(port));
  }
});

test("matches and excludes protocols by name and by number", () => {
  const cases: readonly (readonly [Partial<DataplaneRule>, readonly number[]])[] = [
    [{ protocol: { number: 132 } }, [132]],
    [{ protocol: { name: "UDPLite" } }, [136]],
    [{ protocol: { number: 253 } }, [253]],
    [{ not_protocol: { number: 6 } }, [17, 132, 136, 253]],
    [{ not_protocol: { name: "SCTP" } }, [6, 17, 136, 253]],
    [{ protocol: { number: 6 }, not_protocol: { name: "tcp" } }, []],
  ];
  for (const [fields, expected] of cases) {
    const passes = allows(fields);
    assert.deepEqual(
      [6, 17, 132, 136, 253].filter((protocol) => passes({ protocol })),
      expected,
      JSON.stringify(fields),
    );
  }
});
