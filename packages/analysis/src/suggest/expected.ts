/** Traffic that is not in the record, but follows from it. It gets a rule only if the current policies allow it. */
import { type FlowPeer, localEnd, peerName, type RecordedFlow } from "@bulrush/proto/flows";
import { CLUSTER_DNS } from "../peers/cluster-dns.ts";
import type { Replayer } from "../replay/replayer.ts";
import { flowText, type Subject } from "./blind-spots.ts";
import { parseNetworks } from "./networks.ts";
import { API_SERVER, DNS, isLookup, type Rule } from "./rules.ts";
import type { Surroundings } from "./surroundings.ts";
import { selectsAnyPod, termsOf } from "./workloads.ts";

/**
 * Returns the ingress that a Service's other backends, such as a canary, get when a client's next connection goes there.
 *
 * @param usable The flows that get a rule.
 * @param recorded All flows. Only the client's end has the Service's name.
 */
export function flowsToOtherBackends(
  usable: readonly RecordedFlow[],
  recorded: readonly RecordedFlow[],
  { workloads, services }: Surroundings,
  current: Replayer,
): RecordedFlow[] {
  const pods = new Map(usable.map(localEnd).map((pod) => [workloads.of(pod), pod]));
  const local = [...services].filter(([, { backends }]) => backends.some((backend) => pods.has(backend)));
  const byConnection = Map.groupBy(recorded, flowText);
  const ingress = usable.filter(({ direction }) => direction === "ingress");
  const drafted = new Set(ingress.map(flowText));
  const expected = ingress.flatMap((flow) => {
    const servicesOf = (pod: FlowPeer): string[] => {
      const ports: unknown[] = [
        flow.port,
        ...(pod.ports ?? []).flatMap(({ name, port }) => (port === flow.port ? name : [])),
      ];
      return local
        .filter(([, { backends }]) => backends.some((backend) => backend === workloads.of(pod)))
        .filter(([, { targets }]) =>
          targets.some(({ protocol, port }) => protocol === flow.protocol && ports.includes(port)),
        )
        .map(([name]) => name);
    };
    const possible = servicesOf(flow.destination);
    const used = possible.filter((name) =>
      byConnection.get(flowText(flow))?.some(({ service }) => service?.name === name),
    );
    // An ingress controller or a client of a headless Service picks the pod itself, from any one of the possible Services.
    const isReached = (pod: FlowPeer): boolean => {
      const own = new Set(servicesOf(pod));
      return used.some((name) => own.has(name)) || possible.every((name) => own.has(name));
    };
    return [...new Set(possible.flatMap((name) => services.get(name)?.backends ?? []))]
      .flatMap((backend) => pods.get(backend) ?? [])
      .filter((pod) => peerName(pod) !== peerName(flow.source) && isReached(pod))
      .map((destination) => ({ ...flow, destination }));
  });
  return expected.filter((flow) => !drafted.has(flowText(flow)) && current.replay(flow).verdict !== "deny");
}

/** Returns the rule for the lookups of a client that resolved its Services before `fromMs`. */
export function unrecordedDnsRule(
  { flows, workload: { startedMs = -Infinity } }: Subject,
  fromMs: number,
  { nodeResolvers, workloads }: Surroundings,
  current: Replayer,
): Rule | undefined {
  const egress = flows.filter(({ direction }) => direction === "egress");
  // Clients take the API server's address from their environment.
  const byName = egress.find(({ service, domain }) => (service ? service.name !== API_SERVER : domain !== undefined));
  if (byName === undefined || startedMs >= fromMs || egress.some(isLookup)) return undefined;
  const warnings = [
    "no lookup was recorded, but a rule allows DNS, because the pods may resolve names only when they start",
  ];
  const blocks = parseNetworks(nodeResolvers).map((cidr) => ({ cidr }));
  if (blocks.length > 0) return { peers: { blocks }, traffic: DNS, comment: "the resolver of other pods", warnings };

  const { namespace, label } = CLUSTER_DNS;
  const selector = termsOf([label]);
  const system = workloads.in(namespace);
  if (system[0]?.exists && !system.some((each) => selectsAnyPod(selector, each))) return undefined;
  const { service: _service, domain: _domain, icmp: _icmp, ...rest } = byName;
  const destination: FlowPeer = {
    kind: "hidden",
    namespace,
    name: "",
    address: "",
    labels: Object.fromEntries([label]),
  };
  if (current.replay({ ...rest, destination, protocol: "udp", port: 53 }).verdict === "deny") return undefined;
  return { peers: { namespace, selectors: [selector] }, traffic: DNS, comment: "cluster DNS", warnings };
}
