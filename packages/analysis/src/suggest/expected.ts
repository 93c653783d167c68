/** The two kinds of traffic that are not in the record, but follow from it. */
import { type FlowPeer, localEnd, peerName, type RecordedFlow } from "@bulrush/proto/flows";
import { CLUSTER_DNS } from "../peers/cluster-dns.ts";
import { flowText, type Subject } from "./blind-spots.ts";
import { API_SERVER, isLookup } from "./rules.ts";
import { isLookupAtNode, type Surroundings } from "./surroundings.ts";
import { selectsAnyPod, termsOf } from "./workloads.ts";

/**
 * Returns the ingress that the other backends of a Service get when the next call of one of its clients goes there.
 *
 * @param usable The flows that get a rule.
 * @param recorded All flows. Only the client's end has the Service's name.
 */
export function flowsToOtherBackends(
  usable: readonly RecordedFlow[],
  recorded: readonly RecordedFlow[],
  { workloads, services }: Surroundings,
): RecordedFlow[] {
  const pods = new Map(usable.map(localEnd).map((pod) => [workloads.of(pod), pod]));
  const byConnection = Map.groupBy(recorded, flowText);
  const ingress = usable.filter(({ direction }) => direction === "ingress");
  return ingress.flatMap((flow) => {
    const own = workloads.of(flow.destination);
    return [...new Set(byConnection.get(flowText(flow))?.map(({ service }) => service?.name ?? ""))]
      .flatMap((name) => services.get(name) ?? [])
      .flatMap(({ terms, backends }) => (own && selectsAnyPod(terms, own) ? backends : []))
      .flatMap((backend) => (backend === own ? [] : (pods.get(backend) ?? [])))
      .filter((pod) => peerName(pod) !== peerName(flow.source))
      .map((destination) => ({ ...flow, destination }));
  });
}

/**
 * Returns the lookups of a client that resolved its Services or domain names before `fromMs`.
 *
 * @param lookups Those of the namespace's other pods, which show where its resolver is.
 */
export function lookupsAtNextStart(
  { flows, members }: Subject,
  fromMs: number,
  lookups: readonly RecordedFlow[],
  { workloads }: Surroundings,
): RecordedFlow[] {
  const egress = flows.filter(({ direction }) => direction === "egress");
  // Clients take the API server's address from their environment.
  const byName = egress.find(({ service, domain }) => (service ? service.name !== API_SERVER : domain !== undefined));
  const isNew = members.some(({ startedMs = -Infinity }) => startedMs >= fromMs);
  if (byName === undefined || isNew || egress.some(isLookup)) return [];

  const { namespace, label } = CLUSTER_DNS;
  const known = lookups.filter(
    (flow) => isLookupAtNode(flow) || flow.service || flow.destination.labels?.[label[0]] === label[1],
  );
  if (known.length > 0)
    return known.map((flow) => ({ ...flow, source: { ...byName.source, node: flow.source.node ?? flow.node } }));
  const system = workloads.in(namespace);
  if (system[0]?.exists && !system.some((each) => selectsAnyPod(termsOf([label]), each))) return [];
  const { service: _service, domain: _domain, icmp: _icmp, ...rest } = byName;
  const labels = Object.fromEntries([label]);
  const destination: FlowPeer = { kind: "hidden", namespace, name: "", address: "", labels };
  return [{ ...rest, destination, protocol: "udp", port: 53 }];
}
