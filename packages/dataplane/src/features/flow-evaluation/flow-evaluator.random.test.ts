/** Compares the verdicts of tracked flows with those of the rendered rules, on random nodes. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { seededRandom } from "@bulrush/base";
import { randomDataplaneRule } from "@bulrush/calc/testing";
import { withIcmp } from "@bulrush/model/testing";
import type { ConntrackFlow } from "@bulrush/netlink";
import { CT_STATUS } from "@bulrush/nftables";
import { type DataplaneRule, LOCAL_NODE_MEMBER, type ToDataplane } from "@bulrush/proto";
import { Choices, IS_LONG, SEED } from "@bulrush/testkit";
import { WorkloadEndpoints } from "../../core/workload-endpoints.ts";
import { Interfaces } from "../../kernel/interfaces.ts";
import { testConfig } from "../../testing/config.ts";
import { FakeRoutes } from "../../testing/fake-routes.ts";
import * as build from "../../testing/messages.ts";
import { type FirstPacket, PacketEvaluator } from "../../testing/packet-evaluator.ts";
import { node } from "../../testing/tunnel-lab.ts";
import { RulesetManagers } from "../policy/managers/ruleset-managers.ts";
import { listId } from "../policy/render/rule/domain-match.ts";
import { EnforcedPolicy } from "./enforced-policy.ts";
import { FlowEvaluator } from "./flow-evaluator.ts";

const [OAK, BRIDGE, ELM, OUTSIDE] = ["192.168.7.1", "172.17.0.1", "192.168.7.2", "192.168.7.3"];
/** The interface behind each address, or "" for the node's own. Pod c has no endpoint. */
const PLACES: Readonly<Record<string, string>> = {
  [OAK]: "",
  [BRIDGE]: "",
  [ELM]: "eth0",
  [OUTSIDE]: "eth0",
  "172.17.0.2": "docker0",
  "10.65.0.2": "calia",
  "10.65.0.3": "calib",
  "10.65.0.4": "calic",
};
const ADDRESSES = Object.keys(PLACES);
const PORTS = [22, 53, 67, 80, 81, 4789, 8472, 51_820];
const SOURCE_PORTS = [22, 68, 40_000, 40_001];

const NODES = IS_LONG ? 3000 : 80;

const choices = new Choices(seededRandom(SEED));
const pick = <T>(items: readonly T[]): T => choices.pick(items);
const some = <T>(items: readonly T[], share = 0.5): T[] => items.filter(() => choices.chance(share));

const values = {
  action: ["allow", "allow", "deny", "pass"],
  protocol: ["tcp", "tcp", "udp", "udp", 1],
  icmp_type: [8],
  nets: [...ADDRESSES.map((address) => `${address}/32`), "10.65.0.0/30"],
  src_ports: [40_001, "22:40000", "web"],
  ports: [...PORTS, "web", "web"],
  domains: () => [pick(["a.example", "b.example"])],
};

function randomRules(isEgress: boolean): DataplaneRule[] {
  const egressOnly = isEgress ? 0.1 : 0;
  const chances = {
    "*": 0.025,
    action: 1,
    protocol: 0.4,
    selector: 0.06,
    dst_ports: 0.3,
    src_ports: 0.12,
    icmp_type: withIcmp(0.6),
    "!icmp_type": withIcmp(0.2),
    domains: egressOnly,
    node_selector: egressOnly,
  };
  const rule = () =>
    randomDataplaneRule(choices, { values, chances, maxLength: 2 }, (set) => {
      // The set does not exist, so the rule's chain fails closed.
      if (choices.chance(0.02)) return ["missing"];
      if (set.kind === "node") return ["node:x"];
      return [set.kind === "named-port" || (set.kind === "service" && set.withPorts) ? "ports" : "nets"];
    });
  return some([0, 1, 2], 0.7).map(rule);
}

function randomMessages(): ToDataplane[] {
  const policies: ToDataplane[] = [];
  const tiers = (fields = {}) =>
    some(["first", "second"], 0.4).map((name) => {
      const id = build.policyId(`${pick(["gnp", "gnp", "sgnp"])}/p${policies.length}`);
      policies.push(build.policy(id, randomRules(false), "pre_dnat" in fields ? [] : randomRules(true), fields));
      return build.tier(name, some([id], 0.8), "pre_dnat" in fields ? [] : some([id], 0.8), pick(["Deny", "Pass"]));
    });
  const endpoints = [
    ...["a", "b"].map((name, i) =>
      build.workload(name, {
        ipv4_nets: [`10.65.0.${i + 2}/32`],
        state: choices.chance(0.05) ? "inactive" : "active",
        profile_ids: some(["open"], 0.8),
        tiers: tiers(),
      }),
    ),
    ...some(["*", "eth0", "docker0"], 0.4).map((name) =>
      build.hostEndpoint(name, {
        name,
        profile_ids: some(["open"]),
        tiers: tiers(),
        forward_tiers: tiers(),
        pre_dnat_tiers: tiers({ pre_dnat: true }),
        untracked_tiers: tiers({ untracked: true }),
      }),
    ),
  ];
  return [
    build.encapsulation({ vxlan_enabled: choices.chance(0.5), ipip_enabled: choices.chance(0.5) }),
    node("oak", OAK, "fd07::1", "10.65.0.0/24"),
    node("elm", ELM, "fd07::2", "10.65.1.0/24"),
    build.tunnelEndpoint("elm", `10.65.1.0, 66:00:00:00:00:0b, ${ELM}`),
    build.ipSet("nets", "NET", ...some([`${OUTSIDE}/32`, `${OAK}/32`, "10.65.0.2/31", "172.16.0.0/12"])),
    build.ipSet("ports", "IP_AND_PORT", ...some(ADDRESSES).map((address) => `${address},tcp:80`)),
    build.ipSet("node:x", "NET", ...some([`${ELM}/32`, LOCAL_NODE_MEMBER])),
    build.profile("open", [build.rule("allow")], [build.rule("allow")]),
    ...policies,
    ...endpoints,
  ];
}

function randomFlow(): ConntrackFlow {
  const [source, destination, protocol] = [pick(ADDRESSES), pick(ADDRESSES), pick([6, 6, 17, 17, 1, 4])];
  const flow = { family: 4, protocol, status: 0, mark: 0, zone: 0 } as const;
  const reply = { source: destination, destination: source };
  if (protocol < 6) {
    const icmp = protocol === 1 && { icmp: { type: pick([8, 13]), code: 0 } };
    return { ...flow, original: { source, destination, ...icmp }, reply };
  }
  const [sourcePort, port, isTranslated] = [pick(SOURCE_PORTS), pick(PORTS), choices.chance(0.3)];
  const target = isTranslated ? { destination: pick([OAK, OUTSIDE]), destinationPort: 30_000 } : {};
  return {
    ...flow,
    status: isTranslated ? CT_STATUS.dnat : 0,
    original: { source, destination, sourcePort, destinationPort: port, ...target },
    reply: { ...reply, sourcePort: port, destinationPort: sourcePort },
  };
}

/** Walks the base chains in the order of their netfilter hooks. */
function ruleVerdict(rules: PacketEvaluator, { original, protocol, reply, status }: ConntrackFlow): string {
  const [inInterface = "", outInterface = ""] = [PLACES[original.source], PLACES[reply.source]];
  const packet: FirstPacket = {
    ...original,
    family: 4,
    protocol,
    status,
    inInterface,
    outInterface,
    // In a protocol without ports, the kernel reads the bytes in their place, which can look like any port.
    sourcePort: original.sourcePort ?? 80,
    destination: reply.source,
    destinationPort: reply.sourcePort ?? 80,
    originalPort: original.destinationPort,
    isLocal: (address) => PLACES[address] === "",
    isResolved: (list) => list === listId(["a.example"]),
  };
  const before = {
    ...packet,
    ...original,
    outInterface: inInterface === "" ? (PLACES[original.destination] ?? "") : "",
  };
  // For a workload, the raw chain has only the reverse path check.
  const arrival = [
    ...(inInterface.startsWith("cali") ? [] : [["raw-PREROUTING", before] as const]),
    ["mangle-PREROUTING", before] as const,
  ];
  const outcome = rules.evaluate(
    packet,
    inInterface === ""
      ? [["raw-OUTPUT", before], ["filter-OUTPUT"], ["mangle-POSTROUTING"]]
      : outInterface === ""
        ? [...arrival, ["filter-INPUT-EARLY"], ["filter-INPUT"]]
        : [...arrival, ["filter-FORWARD"]],
  );
  return { accept: "allow", drop: "deny", unknown: "unknown" }[outcome];
}

test("a tracked flow gets the verdict of the rendered rules, unless it is reported as uncertain", {
  timeout: 600_000,
}, (t) => {
  const counts = { allow: 0, deny: 0, uncertain: 0 };
  for (let round = 0; round < NODES; round++) {
    const settings = {
      FelixHostname: "oak",
      DefaultEndpointToHostAction: pick(["DROP", "RETURN", "ACCEPT"]),
      WireguardEnabled: pick(["true", "false"]),
      AllowVXLANPacketsFromWorkloads: pick(["true", "false"]),
      InterfacePrefix: pick(["cali", "cali", "cali,tap"]),
    };
    const [routes, interfaces, endpoints] = [new FakeRoutes(), new Interfaces(), new WorkloadEndpoints()];
    for (const [index, name] of ["eth0", "docker0", "calia", "calib", "calic"].entries()) {
      const addresses = new Set([OAK, BRIDGE].slice(index, index + 1));
      interfaces.put(name, { name, index, up: true, mtu: 1500, addresses });
      for (const address of ADDRESSES.filter((each) => PLACES[each] === name))
        routes.putRoute({ destination: `${address}/32`, device: index });
    }
    const host = { config: testConfig(settings), endpoints, interfaces, kernel: { routes }, log() {} };
    const ruleset = new RulesetManagers(host);
    const policy = new EnforcedPolicy(host, ruleset, (_, patterns) => patterns.includes("a.example"));
    const messages = randomMessages();
    for (const message of messages) for (const each of [endpoints, ruleset, policy]) each.onUpdate(message);
    ruleset.completeDeferredWork();
    const rules = new PacketEvaluator(ruleset.tables.get(4)?.state() ?? assert.fail());
    const evaluator = new FlowEvaluator(policy.inputs());
    for (const flow of Array.from({ length: 200 }, randomFlow)) {
      const [from, to] = [PLACES[flow.original.source], PLACES[flow.reply.source]];
      if (from === "" && to === "") continue;
      const result = evaluator.evaluate(flow);
      counts[result.verdict]++;
      if (result.verdict === "uncertain") continue;
      const expected = ruleVerdict(rules, flow);
      if (result.verdict !== expected)
        assert.fail(`The rules ${expected}: ${JSON.stringify({ flow, result, settings, messages })}`);
    }
  }
  t.diagnostic(`seed ${SEED}: ${JSON.stringify(counts)}`);
  assert.ok(Math.min(counts.allow, counts.deny) > 10 * counts.uncertain, JSON.stringify(counts));
});
