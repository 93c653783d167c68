/**
 * Compares the verdict of an open connection with that of a new one on the same path, under random policies. The first
 * comes from the recheck's chains, and the second from those of first packets.
 */
import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { seededRandom } from "@bulrush/base";
import { randomDataplaneRule } from "@bulrush/calc/testing";
import { LOCAL_NODE_MEMBER, type ToDataplane } from "@bulrush/proto";
import { Choices, IS_LONG, kernelTests, SEED, waitFor } from "@bulrush/testkit";
import { SKIP_WITHOUT_CNI } from "../../testing/cni-lab.ts";
import { type End, type Flow, type FlowPlan } from "../../testing/flow.ts";
import { ADDRESSES, CLUSTER, FlowLab, PODS, podUpdate, PORTS, type Target } from "../../testing/flow-lab.ts";
import * as build from "../../testing/messages.ts";

const ROUNDS = IS_LONG ? 60 : 8;
const CHANGES_PER_ROUND = 3;
/** The host's interfaces differ in policy, so the server's packets stop only after the client's have met the recheck. */
const MULTIHOMED = ["eth0"];
/** The interfaces that have a host endpoint. */
const HOST_ENDPOINTS = [["*"], ["eth0", "t0"], [], MULTIHOMED];
/** Rules tell these two ranges of source ports apart. Both lie above the servers' ports, so no flow counts as reversed. */
const SOURCE_RANGES = [32_000, 48_000];
const RANGE_SIZE = 16_000;

const PATHS: readonly (readonly [from: string, to: Target, port?: number])[] = [
  ...["a", "c", "host", "ext", "far"].flatMap((from) => [
    [from, "b"] as const,
    [from, "d"] as const,
    [from, "toB", PORTS.service] as const,
    [from, "toD", PORTS.service] as const,
    [from, "host"] as const,
    [from, "host", PORTS.node] as const,
  ]),
  ...["a", "c", "host"].flatMap((from) => (["ext", "internet", "far"] as const).map((to) => [from, to] as const)),
  ["b", "toB", PORTS.service],
  ["d", "toD", PORTS.service],
];

const choices = new Choices(seededRandom(SEED));
const some = <T>(items: readonly T[], share = 0.5) => items.filter(() => choices.chance(share));
const ALL_ADDRESSES = Object.values(ADDRESSES).flat();
const hostNet = (address: string) => `${address}/${address.includes(":") ? 128 : 32}`;

function randomRules(isEgress: boolean) {
  const values = {
    action: ["allow", "allow", "allow", "deny", "deny", "pass", "log"],
    protocol: ["tcp", "udp"],
    nets: [...ALL_ADDRESSES.map(hostNet), "10.65.0.0/16", "10.64.0.0/10", "fd65::/16", "10.96.0.0/12"],
    src_ports: ["32000:47999", "48000:63999"],
    ports: [...Object.values(PORTS), "80:8080", "web"],
  };
  const chances = {
    "*": 0.06,
    action: 1,
    protocol: 0.5,
    selector: 0.25,
    dst_ports: 0.3,
    src_ports: 0.15,
    "!src_ports": 0,
    icmp_type: 0,
    "!icmp_type": 0,
    domains: 0,
    node_selector: isEgress ? 0.1 : 0,
  };
  const rule = () =>
    randomDataplaneRule(choices, { values, chances, maxLength: 6 }, (set) => {
      if (set.kind === "node") return ["node:x"];
      return [set.kind === "named-port" || (set.kind === "service" && set.withPorts) ? "ports" : "nets"];
    });
  return [...some([0, 1, 2], 0.7).map(rule), ...some([build.rule("allow")], 0.6)];
}

function randomSets() {
  return [
    build.ipSet(
      "nets",
      "NET",
      ...some(ALL_ADDRESSES.filter((ip) => !ip.startsWith("192.")).map(hostNet)),
      ...some(["192.168.0.0/16"]),
    ),
    build.ipSet("ports", "IP_AND_PORT", ...some(ALL_ADDRESSES.flatMap((ip) => [`${ip},tcp:80`, `${ip},udp:80`]))),
    build.ipSet("node:x", "NET", ...some([hostNet(ADDRESSES.ext[0]), LOCAL_NODE_MEMBER])),
  ];
}

/** Returns new policies for every endpoint. Their names repeat, so they also edit the previous ones. */
function randomPolicies(interfaces: readonly string[]) {
  const policies: ToDataplane[] = [];
  const tiers = (owner: string, share: number, fields = {}) =>
    some(["first", "second"], share).map((tier) => {
      const ids = some([1, 2], 0.7).map((number) => build.policyId(`gnp/${owner}-${tier}-${number}`));
      const hasEgress = !("pre_dnat" in fields);
      for (const id of ids)
        policies.push(build.policy(id, randomRules(false), hasEgress ? randomRules(true) : [], fields));
      return build.tier(tier, some(ids, 0.8), hasEgress ? some(ids, 0.8) : [], choices.pick(["Deny", "Pass"]));
    });
  // An untracked policy that allows a packet takes it out of its connection, so these only deny. They drop the client's
  // packets ahead of the recheck.
  const untracked = build.policyId("gnp/untracked");
  const blocked = some(ALL_ADDRESSES, interfaces === MULTIHOMED ? 0 : 0.1)
    .filter((ip) => ip !== ADDRESSES.ext[0])
    .map((ip) => build.rule("deny", { src_net: [hostNet(ip)], dst_ports: [{ first: 80, last: 80 }] }));
  const host = {
    profile_ids: some(["open"], 0.8),
    tiers: tiers("host", 0.5),
    forward_tiers: tiers("forward", 0.4),
    pre_dnat_tiers: tiers("pre-dnat", 0.4, { pre_dnat: true }),
    untracked_tiers: [build.tier("first", [untracked])],
  };
  const pods = PODS.map((name) => podUpdate(name, { profile_ids: some(["open"], 0.9), tiers: tiers(name, 0.5) }));
  const hostEndpoints = interfaces.map((name) => build.hostEndpoint(name, { name, ...host }));
  return [...policies, build.policy(untracked, blocked, [], { untracked: true }), ...pods, ...hostEndpoints];
}

kernelTests(import.meta.filename, () => {
  describe("an open connection has the verdict of a new one", { skip: SKIP_WITHOUT_CNI }, () => {
    let lab: FlowLab;
    let portsUsed = 0;
    const totals = { allowed: 0, denied: 0 };
    const nextPort = (range: number) => range + (portsUsed++ % RANGE_SIZE);
    const rangeOf = ({ sourcePort }: FlowPlan) => SOURCE_RANGES.findLast((first) => first <= sourcePort) ?? 0;

    before(async () => {
      lab = new FlowLab();
      await lab.listen();
    });
    after(() => {
      lab.close();
      assert.ok(totals.allowed > 200 && totals.denied > 200, `too few cases of one kind: ${JSON.stringify(totals)}`);
    });

    /** Returns the flows whose first packet would now be denied. */
    async function findDenied(flows: readonly Flow[]) {
      const probes = flows.map(({ plan }) => lab.flows.start({ ...plan, sourcePort: nextPort(rangeOf(plan)) }));
      await lab.drain();
      return new Set(flows.filter((_, index) => probes[index]?.isOpen !== true));
    }

    async function assertVerdicts(flows: readonly Flow[], senders: readonly End[]) {
      const before = new Map(
        flows.map((flow) => [flow, { client: flow.delivered("client"), server: flow.delivered("server") }]),
      );
      const denied = await findDenied(flows);
      for (const from of senders) {
        const expected = (flow: Flow) =>
          flow.plan.protocol === "tcp" ? flow[from].sent : (before.get(flow)?.[from] ?? 0) + 1;
        for (const flow of flows) flow.send(from);
        for (const flow of flows)
          if (!denied.has(flow))
            await waitFor(`the ${from}'s data arrives on ${flow.name}`, () => flow.delivered(from) === expected(flow), {
              timeoutMs: 30_000,
            });
        await lab.drain();
        for (const flow of denied)
          assert.equal(flow.delivered(from), before.get(flow)?.[from], `the ${from}'s data passed on ${flow.name}`);
      }
      totals.allowed += flows.length - denied.size;
      totals.denied += denied.size;
      return denied;
    }

    for (let round = 0; round < ROUNDS; round++) {
      const interfaces = HOST_ENDPOINTS[round % HOST_ENDPOINTS.length] ?? [];
      it(`round ${round}, with host endpoints on [${interfaces.join()}]`, async (t) => {
        const dataplane = lab.startDataplane({ NftablesFilterAllowAction: choices.pick(["ACCEPT", "RETURN"]) });
        t.after(async () => {
          lab.reset();
          await dataplane.stop();
        });
        const open = [
          ...PODS.map((name) => podUpdate(name)),
          ...interfaces.map((name) => build.hostEndpoint(name, { name, profile_ids: ["open"] })),
        ];
        await dataplane.send(...CLUSTER, ...randomSets(), ...open, build.IN_SYNC);
        const plans = PATHS.flatMap(([from, to, port]) =>
          ADDRESSES[to].flatMap((address) =>
            (["tcp", "udp"] as const).map((protocol) => {
              const sourcePort = nextPort(choices.pick(SOURCE_RANGES));
              return { protocol, from, sourcePort, address, port: port ?? choices.pick([PORTS.web, PORTS.other]) };
            }),
          ),
        );
        let flows = await lab.open(plans);
        const stalled: Flow[] = [];
        const senders: readonly End[] = interfaces === MULTIHOMED ? ["client", "server"] : ["server", "client"];
        for (let change = 0; change < CHANGES_PER_ROUND; change++) {
          await dataplane.send(...(change === 1 ? randomSets() : randomPolicies(interfaces)));
          const denied = await assertVerdicts(flows, senders);
          // A held TCP connection sends only when its timer says so, and could do that in the middle of a change.
          const isStalled = (flow: Flow) => denied.has(flow) && flow.plan.protocol === "tcp";
          stalled.push(...flows.filter(isStalled));
          flows = flows.filter((flow) => !isStalled(flow));
        }
        await dataplane.send(...open);
        assert.equal((await assertVerdicts(flows, senders)).size, 0);
        for (const flow of stalled) await waitFor(`${flow.name} delivers what it has held`, () => flow.isDelivered);
        assert.deepEqual(dataplane.warnings, []);
      });
    }
  });
});
