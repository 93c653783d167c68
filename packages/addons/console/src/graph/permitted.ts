import {
  computeConnectivity,
  type PermittedConnection,
  isAllTraffic,
  type Peer,
  samplePacket,
  type Traffic,
} from "@bulrush/analysis";
import { must } from "@bulrush/base";
import type { Explainer } from "@bulrush/verdict";
import { type FlowInput, flowInput } from "./flow-input.ts";

/** Traffic that policy allows from one peer to another. */
export interface Permitted {
  readonly source: Peer;
  readonly target: Peer;
  /** All traffic, or one port range of one protocol. */
  readonly traffic: readonly Traffic[];
  /** A flow of this traffic. Absent if only some pods of a namespace are allowed it. */
  readonly example?: FlowInput;
}

export interface PermittedTraffic {
  readonly permitted: readonly Permitted[];
  /** One message for each limit that was reached. */
  readonly incomplete: readonly string[];
}

/** Bounds on the work and the result of computing permitted connections. Beyond them, the result is incomplete. */
const LIMITS = { maxSteps: 1_000_000, maxConnections: 10_000 } as const;
/** With more workloads, each namespace other than the selected one is a single peer. */
const MAX_WORKLOADS = 60;

/** Implements `LoadedGraph.permitted`. */
export function listPermitted(explainer: Explainer, namespace: string): PermittedTraffic {
  const workloads = new Set(explainer.state.workloadEndpoints.values().map(({ id }) => explainer.ownerOf(id)));
  const { peers, connections, incomplete } = computeConnectivity(explainer, {
    ...LIMITS,
    ...(namespace !== "" && { namespaces: [namespace] }),
    ...(workloads.size > MAX_WORKLOADS && { groupBy: namespace === "" ? "namespace" : "other-namespaces" }),
  });
  const byId = new Map(peers.map((peer) => [peer.id, peer]));
  const permitted = connections.flatMap((connection) => {
    const source = must(byId.get(connection.from), "the source");
    const target = must(byId.get(connection.to), "the destination");
    return split(connection).map((part) => ({ source, target, ...part }));
  });
  return { permitted, incomplete };
}

/** Splits a connection by protocol and port range, because a different rule may allow each. */
function split({ traffic, isPartial, example }: PermittedConnection): Pick<Permitted, "traffic" | "example">[] {
  if (isAllTraffic(traffic)) return [{ traffic, example: flowInput(example) }];
  const { source, destination, ipVersion = 4 } = example;
  return traffic
    .flatMap((entry): Traffic[] => entry.ports?.map((range) => ({ ...entry, ports: [range] })) ?? [entry])
    .map((entry) => ({
      traffic: [entry],
      ...(!isPartial && { example: flowInput({ source, destination, ipVersion, ...samplePacket(entry) }) }),
    }));
}
