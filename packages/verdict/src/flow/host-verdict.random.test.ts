import assert from "node:assert/strict";
import { test } from "node:test";
import { inspect } from "node:util";
import { seededRandom } from "@bulrush/base";
import {
  DEFAULT_CALC_CONFIG,
  entriesOf,
  type KV,
  PORT_NUMBERS,
  randomContents,
  GraphHarness,
  type View,
} from "@bulrush/calc/testing";
import { parseAddress } from "@bulrush/ip";
import {
  formatKey,
  type HostEndpoint,
  type Policy,
  PROTOCOL_NUMBERS,
  type WorkloadEndpoint,
  type WorkloadEndpointKey,
} from "@bulrush/model";
import type { HostEndpointKey } from "@bulrush/model/testing";
import type { WorkloadEndpointID } from "@bulrush/proto";
import { Choices, IS_LONG, SEED } from "@bulrush/testkit";
import { explainFlow } from "./explain-flow.ts";
import type { Flow, FlowEnd } from "./flow.ts";
import type { Packet } from "../testing/packet.ts";
import { hasStagePolicy, evaluateNaively, type NaiveVerdict, type Stage } from "../testing/verdict.ts";
import { nodeSettings } from "./node-settings.ts";

const CLUSTERS = IS_LONG ? 3_000 : 120;
const FLOWS = 30;
const NO_FAILSAFE = { ...nodeSettings(), FailsafeInboundHostPorts: [], FailsafeOutboundHostPorts: [] };

/** Formats the verdict and steps of one host endpoint stage for comparison. */
function formatStage(stage: string, direction: string, { verdict, tier, policy, rule, steps }: VerdictSummary): string {
  const stepLines = steps.map((step) => [step.tier, step.policy, step.rule, step.outcome, step.action].join("|"));
  return [stage, direction, verdict, tier, policy, rule, ...stepLines].join("\n  ");
}

type VerdictSummary = Pick<NaiveVerdict, "verdict" | "tier" | "policy" | "rule" | "steps">;

interface StageVerdict extends VerdictSummary {
  readonly stage: Stage;
  readonly direction: HostFlow["direction"];
}

/**
 * Returns the expected verdict of each host endpoint policy stage, in the order that the packet traverses the stages.
 * Each direction stops at the first allow or deny.
 */
function naiveHosts(view: View, endpoint: HostEndpoint, flow: HostFlow): StageVerdict[] {
  return traversalsOf(endpoint, flow).flatMap(({ direction, stages }) => {
    const verdicts: StageVerdict[] = [];
    for (const stage of stages) {
      // A wildcard endpoint has no doNotTrack policy, and preDNAT policy applies only to ingress.
      if (stage === "untracked" && endpoint.name === "*") continue;
      if (stage === "pre-dnat" && direction === "egress") continue;
      if (stage !== "normal" && !hasStagePolicy(view, endpoint, direction, stage)) continue;
      const verdict = evaluateNaively(view, endpoint, direction, flow.packet, stage);
      verdicts.push({ ...verdict, stage, direction });
      if (verdict.verdict !== "none") break;
    }
    return verdicts;
  });
}

interface Traversal {
  readonly direction: HostFlow["direction"];
  readonly stages: readonly Stage[];
}

/** Returns the directions and stages that a flow traverses. A wildcard endpoint also covers workload interfaces. */
function traversalsOf(endpoint: HostEndpoint, { direction, workload }: HostFlow): readonly Traversal[] {
  if (workload === undefined) return [{ direction, stages: ["untracked", "pre-dnat", "normal"] }];
  const isWildcard = endpoint.name === "*";
  if (direction === "ingress")
    return [
      { direction, stages: ["untracked", "pre-dnat", "forward"] },
      ...(isWildcard ? [{ direction: "egress", stages: ["forward"] } as const] : []),
    ];
  return [
    ...(isWildcard ? [{ direction: "ingress", stages: ["pre-dnat", "forward"] } as const] : []),
    // Only applyOnForward policy applies when workload traffic leaves the host.
    { direction, stages: ["forward"] },
  ];
}

interface HostFlow {
  readonly flow: Flow;
  readonly packet: Packet;
  readonly direction: "ingress" | "egress";
  /** The workload behind the host endpoint; undefined for a flow of the host itself. */
  readonly workload: WorkloadEndpoint | undefined;
}

/** Generates a flow between an external address and either the host or one of its workloads. */
function randomHostFlow(
  choices: Choices,
  [key, value]: readonly [HostEndpointKey, HostEndpoint],
  workloads: readonly (readonly [WorkloadEndpointKey, WorkloadEndpoint])[],
): HostFlow | undefined {
  const workloadEntry = workloads.length > 0 && choices.chance(0.5) ? choices.pick(workloads) : undefined;
  const texts =
    workloadEntry === undefined
      ? [...value.expected_ipv4_addrs, ...value.expected_ipv6_addrs]
      : [...workloadEntry[1].ipv4_nets, ...workloadEntry[1].ipv6_nets].map((net) => net.split("/")[0] ?? "");
  const localAddresses = texts.map(parseAddress).filter((address) => address !== undefined);
  if (localAddresses.length === 0) return undefined;
  const ipVersion = choices.pick(localAddresses).family;
  const peer = ipVersion === 4 ? choices.pick(["8.8.8.8", "11.0.0.7"]) : "2001:db8::9";
  // A flow uses the endpoint's first address in the chosen family.
  const [local, remote] = [localAddresses.find((address) => address.family === ipVersion), parseAddress(peer)];
  assert.ok(local !== undefined && remote !== undefined);
  const protocol = choices.pick(["tcp", "udp", "sctp", ipVersion === 4 ? "icmp" : "icmpv6"]);
  const ports = protocol.startsWith("icmp")
    ? {}
    : { port: choices.pick(PORT_NUMBERS), sourcePort: choices.pick(PORT_NUMBERS) };
  const direction = choices.pick(["ingress", "egress"] as const);
  const localEnd: FlowEnd =
    workloadEntry === undefined
      ? { hostEndpoint: `${key.hostname}/${key.endpoint}` }
      : { endpoint: idOf(workloadEntry[0]) };
  const ends = direction === "ingress" ? [{ address: peer }, localEnd] : [localEnd, { address: peer }];
  const [src, dst] = direction === "ingress" ? [remote, local] : [local, remote];
  return {
    flow: { source: ends[0] as FlowEnd, destination: ends[1] as FlowEnd, protocol, ipVersion, ...ports },
    packet: {
      ipVersion,
      protocol: PROTOCOL_NUMBERS.get(protocol) ?? 0,
      src: { address: src, port: ports.sourcePort },
      dst: { address: dst, port: ports.port },
      icmp: undefined,
    },
    direction,
    workload: workloadEntry?.[1],
  };
}

function idOf({ hostname, orchestrator, workload, endpoint }: WorkloadEndpointKey): WorkloadEndpointID {
  return { hostname, orchestrator, workload, endpoint };
}

/** Converts a policy to doNotTrack, preDNAT or applyOnForward, which the random generator rarely produces. */
function toHostPolicy(choices: Choices, { key, value }: KV): KV {
  const { untracked: _, pre_dnat: __, ...rest } = value as Policy;
  const rules = [{ action: choices.pick(["allow", "deny"] as const), ...(choices.chance(0.3) && { protocol: "tcp" }) }];
  const lists = choices.chance(0.5) ? { inbound_rules: rules, outbound_rules: rules } : {};
  const kind = choices.pick([
    { untracked: true },
    { pre_dnat: true },
    { apply_on_forward: true },
    { apply_on_forward: true },
  ]);
  return { key, value: { ...rest, ...lists, ...kind } };
}

test("explainFlow() agrees with the oracle on random host endpoint flows", (t) => {
  const counts = new Map<string, number>();
  for (let seed = SEED; seed < SEED + CLUSTERS; seed++) {
    const random = seededRandom(seed);
    const choices = new Choices(random);
    const kvs = randomContents(choices).map((kv) =>
      kv.key.type === "Policy" && choices.chance(0.6) ? toHostPolicy(choices, kv) : kv,
    );
    const contents = new Map(kvs.map((kv) => [formatKey(kv.key), kv]));
    const view: View = { contents, hostname: "*", config: DEFAULT_CALC_CONFIG };
    const endpoints = entriesOf(contents, "HostEndpoint");
    if (endpoints.length === 0) continue;
    const rig = new GraphHarness("*");
    rig.setState(kvs);
    rig.inSync();
    rig.flush();
    for (let i = 0; i < FLOWS; i++) {
      const entry = choices.pick(endpoints);
      // If a node has several host endpoints, the endpoint that workload traffic traverses is ambiguous.
      const isOnlyEndpoint = endpoints.filter(([{ hostname }]) => hostname === entry[0].hostname).length === 1;
      const workloads = entriesOf(contents, "WorkloadEndpoint").filter(([key]) => key.hostname === entry[0].hostname);
      const hostFlow = randomHostFlow(choices, entry, isOnlyEndpoint ? workloads : []);
      if (hostFlow === undefined) continue;
      const { flow, packet, direction, workload } = hostFlow;
      const expected = naiveHosts(view, entry[1], hostFlow);
      const workloadVerdict = workload && evaluateNaively(view, workload, direction, packet).verdict;
      const actual = explainFlow(rig.state, flow, { settingsOf: () => NO_FAILSAFE });
      const describeCase = (): string =>
        `seed ${seed} (replay with BULRUSH_SEED=${seed}): ${inspect(flow, { depth: 5 })}`;
      assert.deepEqual(
        (actual.hosts ?? []).map((host) => formatStage(host.stage, host.direction, host)),
        expected.map((result) => formatStage(result.stage, result.direction, result)),
        describeCase(),
      );
      const isDenied = workloadVerdict === "deny" || expected.some(({ verdict }) => verdict === "deny");
      assert.equal(actual.verdict, isDenied ? "deny" : "allow", describeCase());
      for (const { stage, direction: stageDirection, verdict } of expected) {
        const name = `${stage} ${stageDirection} ${verdict}${stageDirection === direction ? "" : " on the workload interface"}`;
        counts.set(name, (counts.get(name) ?? 0) + 1);
      }
    }
  }
  t.diagnostic([...counts].map(([name, count]) => `${name}: ${count}`).join(", "));
  const requiredCases = [
    ...["allow", "deny", "none"].flatMap((verdict) => [
      `untracked ingress ${verdict}`,
      `untracked egress ${verdict}`,
      `pre-dnat ingress ${verdict}`,
    ]),
    ...["allow", "deny", "none"].flatMap((verdict) => [`forward ingress ${verdict}`, `forward egress ${verdict}`]),
    ...["deny", "none"].map((verdict) => `forward egress ${verdict} on the workload interface`),
    ...["allow", "deny"].flatMap((verdict) => [`normal ingress ${verdict}`, `normal egress ${verdict}`]),
  ];
  assert.deepEqual(
    // A short run may miss the rarer stages.
    requiredCases.filter((name) => (IS_LONG || name.startsWith("normal")) && (counts.get(name) ?? 0) < 3),
    [],
    "some cases occurred fewer than 3 times",
  );
});
