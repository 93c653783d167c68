import { closing, must, seededRandom } from "@bulrush/base";
import { parseAddress } from "@bulrush/ip";
import type { Resource } from "@bulrush/model";
import { openConntrack } from "@bulrush/netlink";
import { Choices } from "@bulrush/testkit";
import { execaSync } from "execa";
import { programServices } from "../harness/lab/kube-proxy.ts";
import type { Probe } from "../harness/lab/prober.ts";
import type { Lab } from "../harness/lab/lab.ts";
import type { FlowEvaluator } from "../harness/lab/verdicts.ts";
import { casesOf, explainHostFlow, type HostFlow, pickHostFlow, REQUIRED_CASES } from "../harness/random/host-flows.ts";
import { hostResources, RandomCluster } from "../harness/random/random-cluster.ts";
import type { FlowPicker } from "../harness/random/random-flows.ts";
import * as lab from "../harness/random/random-hosts.ts";
import { IPPROTO_UDP } from "./hostile-node/packets.ts";

const FLOWS = 400;
/** The number of further seeds after which a case that has not occurred is a failure. */
const MAX_EXTRA_SEEDS = 40;

interface HostRun {
  readonly lab: Lab;
  readonly picker: FlowPicker;
  /** Makes the resources the cluster's state, and returns a new evaluator for it. */
  apply(resources: readonly Resource[]): Promise<FlowEvaluator>;
  progress(text: string): void;
}

/**
 * Compares real packets with verdicts for host endpoints, nodes, Services and built-in rules. Runs at least `count`
 * seeds, and continues until each of the required cases has occurred. Throws on the first seed with a difference.
 */
export async function compareHostFlows(
  run: HostRun,
  firstSeed: number,
  count: number,
): Promise<Record<string, number>> {
  await prepare(run.lab);
  const covered = new Map<string, number>();
  const missing = (): string[] => REQUIRED_CASES.filter((name) => !covered.has(name));
  const totals = { hostSeeds: 0, hostFlows: 0 };
  while (totals.hostSeeds < count || missing().length > 0) {
    if (totals.hostSeeds >= count + MAX_EXTRA_SEEDS) throw new Error(`No flow covered: ${missing().join("; ")}`);
    const seed = firstSeed + totals.hostSeeds++;
    run.progress(`hosts and Services, seed ${seed} (${totals.hostFlows} flows so far)`);
    for (const cases of await checkSeed(run, seed)) {
      totals.hostFlows++;
      for (const name of cases) covered.set(name, (covered.get(name) ?? 0) + 1);
    }
  }
  run.progress(REQUIRED_CASES.map((name) => `${name} ${covered.get(name)}`).join(", "));
  return totals;
}

async function prepare({ network, prober }: Lab): Promise<void> {
  const hosts = lab.NODES.map(({ name }) => must(network.host(name), name));
  const outside = network.addHost({ name: lab.OUTSIDE.name, addresses: lab.OUTSIDE.addresses.map(addressOf) });
  for (const { namespace } of [...hosts, outside])
    for (const { protocol, targetPort } of lab.SERVICE_PORTS) prober.serve(namespace, protocol, targetPort);
  for (const [i, cidr] of lab.EXTERNAL_CIDRS.entries()) {
    const via = lab.NODES[0]?.addresses[i] ?? "";
    const device = /dev (\S+)/.exec(execaSync`ip route get ${via}`.stdout)?.[1] ?? "";
    execaSync("ip", ["route", "add", cidr, "via", via, "dev", device, "onlink"]);
  }
  const namespace = { apiVersion: "v1", kind: "Namespace", metadata: { name: "red" } };
  const resources = [namespace, ...hostResources(), ...lab.serviceResources()];
  await programServices({ hosts, resources, podCidrs: lab.POD_CIDRS, serviceCidrs: lab.SERVICE_CIDRS });
}

/** Returns the cases that each flow covers. */
async function checkSeed(run: HostRun, seed: number): Promise<string[][]> {
  const choices = new Choices(seededRandom(seed));
  const [withUntracked, withOverlay] = [seed % 4 === 2 || seed % 8 === 3, seed % 4 === 3];
  // A verdict is that of the first packet, but doNotTrack policy and the outer packets of a tunnel also affect replies.
  const oneWay = withUntracked || withOverlay;
  const cluster = new RandomCluster(choices);
  const random = [
    ...cluster.resources().filter((each) => fits(each, withUntracked)),
    ...lab.randomHostResources(choices, withUntracked, withOverlay),
  ];
  const evaluator = await run.apply([...lab.serviceResources(), ...random]);
  const { network, prober } = run.lab;
  const pods = cluster.pods.map((pod) => ({ ...pod, node: must(network.pod(pod.name), pod.name).plan.host }));
  const flows = Array.from({ length: FLOWS }, () => pickHostFlow(choices, pods, { oneWay, withUntracked })).flatMap(
    (flow) => (flow === undefined ? [] : { flow, verdict: explainHostFlow(evaluator, flow) }),
  );
  const probeOf = ({ from, address, protocol, port, text }: HostFlow, expect: boolean): Probe => {
    const { namespace } = must(network.pod(from.name) ?? network.host(from.name), from.name);
    return {
      from: namespace,
      source: parseAddress(String(text.from)),
      to: addressOf(address),
      protocol,
      port,
      sourcePort: run.picker.allocatePort(),
      expect,
      oneWay,
    };
  };
  const probed = flows.map((each) => ({ ...each, probe: probeOf(each.flow, each.verdict?.verdict === "allow") }));
  forgetUdpFlows(run.lab);
  const results = await prober.run(probed.map(({ probe }) => probe));
  const wrong = probed.filter(({ probe }, i) => results[i] !== probe.expect);
  if (wrong.length === 0) return flows.map(({ flow, verdict }) => casesOf(flow, verdict, withOverlay));
  throw new Error(
    [
      run.lab.logs(),
      `seed ${seed}: ${wrong.length} of ${flows.length} flows of hosts and Services differ from their verdicts`,
      ...wrong
        .slice(0, 10)
        .map(({ flow, verdict }) => `${JSON.stringify(flow.text)} (${flow.kinds.join()}) is not: ${verdict?.verdict}`),
      `first verdict: ${JSON.stringify(wrong[0]?.verdict, (name, value: unknown) => (name === "steps" ? undefined : value))}`,
      ...trackedConnections(run.lab, wrong[0]?.probe.sourcePort),
      "resources:",
      ...random.map((resource) => JSON.stringify(resource)),
    ].join("\n"),
  );
}

/**
 * Deletes the UDP flows of earlier seeds. A tracked flow outlives the policy that allowed it, and masquerading chose its
 * source port at random, so a new probe could match it and pass.
 */
function forgetUdpFlows({ network }: Lab): void {
  for (const { name } of lab.NODES) {
    const { namespace } = must(network.host(name), name);
    using conntrack = closing(namespace.run(() => openConntrack()));
    conntrack.deleteFlowsWhere(({ protocol }) => protocol === IPPROTO_UDP);
  }
}

/** Returns each node's conntrack entries with a source port. They show whether a probe matched an earlier flow, and bypassed policy. */
function trackedConnections({ network }: Lab, port: number | undefined): string[] {
  return lab.NODES.flatMap(({ name }) => {
    const { namespace } = must(network.host(name), name);
    using conntrack = closing(namespace.run(() => openConntrack()));
    const flows = conntrack.flows().filter(({ original }) => original.sourcePort === port);
    const entries = flows.map((flow) => JSON.stringify(flow));
    return [`conntrack entries of ${name} with the source port ${port}:`, ...entries];
  });
}

/** Excludes rules for source ports, which masquerading picks at random, and doNotTrack policy unless it is wanted. */
function fits({ spec }: Resource, withUntracked: boolean): boolean {
  type Rule = { readonly source?: { readonly ports?: unknown; readonly notPorts?: unknown } };
  const {
    ingress = [],
    egress = [],
    doNotTrack,
  } = (spec ?? {}) as { ingress?: Rule[]; egress?: Rule[]; doNotTrack?: true };
  return (
    (withUntracked || !doNotTrack) && ![...ingress, ...egress].some(({ source }) => source?.ports ?? source?.notPorts)
  );
}

function addressOf(text: string) {
  return must(parseAddress(text), text);
}
