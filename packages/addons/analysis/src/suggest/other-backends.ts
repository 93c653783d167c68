import { localEnd, peerName, type RecordedFlow } from "@bulrush/proto/flows";
import { blindFlowText } from "./blind-spots.ts";
import type { Surroundings } from "./surroundings.ts";
import { selectsAnyPod } from "./workloads.ts";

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
  const byConnection = Map.groupBy(recorded, blindFlowText);
  const ingress = usable.filter(({ direction }) => direction === "ingress");
  return ingress.flatMap((flow) => {
    const own = workloads.of(flow.destination);
    return [...new Set(byConnection.get(blindFlowText(flow))?.map(({ service }) => service?.name ?? ""))]
      .flatMap((name) => services.get(name) ?? [])
      .flatMap(({ terms, backends }) => (own && selectsAnyPod(terms, own) ? backends : []))
      .flatMap((backend) => (backend === own ? [] : (pods.get(backend) ?? [])))
      .filter((pod) => peerName(pod) !== peerName(flow.source))
      .map((destination) => ({ ...flow, destination }));
  });
}
