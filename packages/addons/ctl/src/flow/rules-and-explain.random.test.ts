/**
 * Checks that `bulrushctl explain` and the rendered nftables rules give the same verdict for a flow's first packet,
 * including at host endpoints.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { inspect } from "node:util";
import { seededRandom } from "@bulrush/base";
import { loadFelixConfig } from "@bulrush/config";
import { convertResources } from "@bulrush/convert";
import { dataplaneConfig, renderRuleset } from "@bulrush/dataplane";
import { type FirstPacket, PacketEvaluator } from "@bulrush/dataplane/testing";
import { Explainer, type FlowEnd } from "@bulrush/verdict";
import { formatKey, PROTOCOL_NUMBERS } from "@bulrush/model";
import { IS_LONG, SEED } from "@bulrush/testkit";
import { StreamedHost } from "../input/streamed-host.ts";
import {
  ADDRESSES,
  type PeerName,
  type HostEndpointLayout,
  randomHost,
  HOST_ENDPOINT_LAYOUTS,
} from "../testing/random-host.ts";

const ITERATIONS = IS_LONG ? 400 : 10;
const FLOWS = 40;

const SETTINGS = new Map([
  ["FailsafeInboundHostPorts", "none"],
  ["FailsafeOutboundHostPorts", "none"],
  // Without a FelixConfiguration, a verdict assumes the value that the Helm chart sets.
  ["DefaultEndpointToHostAction", "ACCEPT"],
]);

const LOCAL_PEERS: ReadonlySet<PeerName> = new Set(["host", "x/a", "x/b"]);

interface Fixture {
  readonly explainer: Explainer;
  readonly evaluator: PacketEvaluator;
  /** Interface name of each pod, keyed by `namespace/name`. */
  readonly interfaces: ReadonlyMap<string, string>;
}

function createFixture(random: () => number, layout: HostEndpointLayout): Fixture {
  const resources = randomHost(random, layout).map((resource) => ({
    resource,
    source: { file: "", document: 1, line: 1 },
  }));
  const { updates, problems } = convertResources(resources);
  assert.deepEqual(problems, []);
  const explainer = new Explainer();
  const failsafes = [...SETTINGS].flatMap(([name, value]) => {
    const key = { type: "GlobalConfig", name } as const;
    return name.startsWith("Failsafe") ? { key, path: formatKey(key), value, revision: "1", type: "new" as const } : [];
  });
  explainer.update([...updates, ...failsafes]);
  const streamed = new StreamedHost("host");
  streamed.onUpdates(updates);
  const sent = streamed.setInSync().filter((message) => message.msg !== "DatastoreNotReady");
  const interfaces = new Map<string, string>();
  for (const message of sent)
    if (message.msg === "WorkloadEndpointUpdate") interfaces.set(message.id.workload, message.endpoint.name);
  const table = renderRuleset(
    sent,
    dataplaneConfig(loadFelixConfig({ layers: [{ name: "test", values: SETTINGS }] }).values),
  ).find(({ family }) => family === "ip");
  assert.ok(table !== undefined);
  return { explainer, evaluator: new PacketEvaluator(table), interfaces };
}

interface TestFlow {
  readonly from: PeerName;
  readonly to: PeerName;
  readonly protocol: string;
  readonly port: number;
  readonly sourcePort: number;
}

function endOf(end: PeerName): FlowEnd {
  if (end === "host" || end === "other") return { host: end };
  return end === "outside" ? { address: ADDRESSES.outside } : { workload: end };
}

/** Returns the ruleset's verdict for a flow's first packet, traversing the chains in kernel hook order. */
function evaluateRuleset(
  { evaluator, interfaces }: Fixture,
  { from, to, protocol, port, sourcePort }: TestFlow,
): string {
  const interfaceOf = (end: PeerName): string => (end === "host" ? "" : (interfaces.get(end) ?? "eth0"));
  const packet: FirstPacket = {
    family: 4,
    inInterface: interfaceOf(from),
    outInterface: interfaceOf(to),
    source: ADDRESSES[from],
    destination: ADDRESSES[to],
    protocol: PROTOCOL_NUMBERS.get(protocol) ?? 0,
    sourcePort,
    destinationPort: port,
    status: 0,
    // `explain` is asked about an address, for which the source has resolved no name.
    isResolved: () => false,
  };
  if (from === "host") return evaluator.evaluate(packet, [["raw-OUTPUT"], ["filter-OUTPUT"], ["mangle-POSTROUTING"]]);
  const incoming = { ...packet, outInterface: "" };
  // Skip the raw chain for workload packets: it only does a reverse-path check, and this test has no routes.
  const raw = LOCAL_PEERS.has(from) ? [] : ([["raw-PREROUTING", incoming]] as const);
  const rest = to === "host" ? ([["filter-INPUT"]] as const) : ([["filter-FORWARD"], ["mangle-POSTROUTING"]] as const);
  return evaluator.evaluate(packet, [...raw, ["mangle-PREROUTING", incoming], ...rest]);
}

for (const layout of HOST_ENDPOINT_LAYOUTS)
  test(`explain agrees with the rendered ruleset (host endpoints: ${layout})`, (t) => {
    const counts = { allow: 0, deny: 0 };
    const hasBoth = (): boolean => Math.min(counts.allow, counts.deny) > 2 * ITERATIONS;
    for (let seed = SEED; seed < SEED + (hasBoth() ? 1 : 10) * ITERATIONS; seed++) {
      const random = seededRandom(seed);
      const pick = <T>(list: readonly T[]): T => list[Math.floor(random() * list.length)] as T;
      const fixture = createFixture(random, layout);
      for (let i = 0; i < FLOWS; i++) {
        const ends = Object.keys(ADDRESSES) as PeerName[];
        const flow: TestFlow = {
          from: pick(ends),
          to: pick(ends),
          protocol: pick(["tcp", "udp", "sctp"]),
          port: pick([80, 85, 443, 22, 53, 99]),
          sourcePort: pick([80, 443, 5000]),
        };
        const { from, to, protocol, port, sourcePort } = flow;
        if (from === to || !(LOCAL_PEERS.has(from) || LOCAL_PEERS.has(to))) continue;
        const explanation = fixture.explainer.explain({
          source: endOf(from),
          destination: endOf(to),
          protocol,
          port,
          sourcePort,
        });
        const actual = evaluateRuleset(fixture, flow);
        const describeFailure = (): string =>
          `seed ${seed} (replay with BULRUSH_SEED=${seed}): ${inspect({ flow, explanation }, { depth: 4 })}`;
        assert.equal(actual, explanation.verdict === "allow" ? "accept" : "drop", describeFailure());
        counts[explanation.verdict]++;
      }
    }
    t.diagnostic(`allowed ${counts.allow}, denied ${counts.deny}`);
    assert.ok(hasBoth(), "expected more allowed and more denied flows");
  });
