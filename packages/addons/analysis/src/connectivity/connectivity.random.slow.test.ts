import assert from "node:assert/strict";
import { test } from "node:test";
import { must, seededRandom } from "@bulrush/base";
import { type KV, randomContents } from "@bulrush/calc/testing";
import { containsAddress, parseCidr } from "@bulrush/ip";
import { formatKey, PROTOCOL_NUMBERS, type Update } from "@bulrush/model";
import type { PortRange } from "@bulrush/proto";
import { Choices, IS_LONG, SEED } from "@bulrush/testkit";
import type { Traffic } from "../classes/traffic-set.ts";
import { Explainer, type Flow, type Packet, type ResolvedEnd, resolveFlow } from "@bulrush/verdict";
import { randomFlow } from "@bulrush/verdict/testing";
import { computeConnectivity } from "./compute-connectivity.ts";
import type { Peer } from "./connectivity.ts";

const CLUSTERS = IS_LONG ? 3_000 : 50;
const FLOWS = 150;
const FAILSAFE: readonly KV[] = [
  { key: { type: "GlobalConfig", name: "FailsafeInboundHostPorts" }, value: "tcp:10.0.0.0/30:9" },
  { key: { type: "GlobalConfig", name: "FailsafeOutboundHostPorts" }, value: "none" },
];

test("computeConnectivity() lists exactly the flows that explain() allows", (t) => {
  const counts = { allow: 0, deny: 0, external: 0, hosts: 0 };
  for (let seed = SEED; seed < SEED + CLUSTERS; seed++) {
    const choices = new Choices(seededRandom(seed));
    const contents = new Map([...randomContents(choices), ...FAILSAFE].map((kv) => [formatKey(kv.key), kv]));
    const explainer = new Explainer();
    // Without owners, each peer is named after its one pod.
    const unowned = ({ key, value }: KV): unknown =>
      key.type === "WorkloadEndpoint" ? { ...(value as object), generate_name: undefined } : value;
    explainer.update([...contents].map(([path, kv]) => ({ key: kv.key, path, value: unowned(kv) }) as Update));
    const { peers, connections, incomplete } = computeConnectivity(explainer);
    if (incomplete.length > 0) continue;
    const byId = new Map(peers.map((peer) => [peer.id, peer]));
    for (const { from, to, example } of connections)
      if (byId.get(from)?.kind !== "host" && byId.get(to)?.kind !== "host")
        assert.equal(explainer.explain(example).verdict, "allow", `seed ${seed}: ${JSON.stringify(example)}`);
    for (let i = 0; i < FLOWS; i++) {
      const random = randomFlow(choices, contents)?.flow;
      if (random === undefined || "domain" in random.destination) continue;
      const flow: Flow = { sourcePort: 50_000, icmp: { type: 200 }, ...random };
      const { source, destination, packet } = resolveFlow(explainer.state, flow);
      if (source.workload === destination.workload || ![source, destination].every((end) => isPlain(explainer, end)))
        continue;
      const matches = connections.filter(
        ({ from, to, ipVersions, traffic }) =>
          contains(must(byId.get(from), from), source) &&
          contains(must(byId.get(to), to), destination) &&
          ipVersions.includes(packet.ipVersion) &&
          traffic.some((entry) => hasPacket(entry, packet)),
      );
      const { verdict, hosts } = explainer.explain(flow);
      assert.equal(matches.length, verdict === "allow" ? 1 : 0, `seed ${seed}: ${JSON.stringify({ flow, matches })}`);
      counts[verdict]++;
      if (verdict === "allow" && (source.address ?? destination.address) !== undefined) counts.external++;
      if (hosts !== undefined) counts.hosts++;
    }
  }
  t.diagnostic(`${CLUSTERS} clusters from seed ${SEED}: ${JSON.stringify(counts)}`);
  assert.ok(Math.min(...Object.values(counts)) > CLUSTERS / 3, JSON.stringify(counts));
});

/** Returns true for an external address, and for the only endpoint of a pod with its first address. */
function isPlain({ state }: Explainer, { workload, host, address }: ResolvedEnd): boolean {
  if (workload === undefined) return host === undefined;
  return address === undefined && state.endpointsOfWorkload(workload.id.workload).length === 1;
}

function contains({ kind, namespace, workload: name, cidr, except = [] }: Peer, end: ResolvedEnd): boolean {
  if (end.workload !== undefined)
    return kind === "workload" && end.workload.id.workload === (namespace === "" ? name : `${namespace}/${name}`);
  const isIn = (net: string): boolean => containsAddress(must(parseCidr(net), net), must(end.address, "address"));
  return cidr !== undefined && isIn(cidr) && !except.some(isIn);
}

function hasPacket(traffic: Traffic, { protocol, port, sourcePort, icmp }: Packet): boolean {
  const has = (ranges: readonly PortRange[] | undefined, value = 0): boolean =>
    ranges?.some(({ first, last }) => first <= value && value <= last) ?? true;
  const name =
    protocol === 58 ? "icmp" : ([...PROTOCOL_NUMBERS].find(([, number]) => number === protocol)?.[0] ?? "other");
  return (
    traffic.protocol === name &&
    has(traffic.numbers, protocol) &&
    has(traffic.ports, port) &&
    has(traffic.sourcePorts, sourcePort) &&
    has(traffic.icmpTypes, icmp?.type) &&
    has(traffic.icmpCodes, icmp?.code)
  );
}
