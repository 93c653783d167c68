import { formatAddress } from "@bulrush/ip";
import type { PodPlan, ServedPort } from "./plan.ts";

/** A flow from one pod to a port of another pod. */
export interface PodFlow extends ServedPort {
  readonly from: PodPlan;
  readonly to: PodPlan;
  /** Destination address, in an IP family that both pods have. IPv4 is preferred. */
  readonly address: PodPlan["addresses"][number];
}

/** Returns a flow from every pod to each port of every other pod. Skips pairs without a common IP family. */
export function allFlows(pods: readonly PodPlan[]): PodFlow[] {
  const flows: PodFlow[] = [];
  for (const from of pods) {
    for (const to of pods) {
      if (from === to) continue;
      const address = ([4, 6] as const)
        .filter((family) => from.addresses.some((own) => own.family === family))
        .map((family) => to.addresses.find((other) => other.family === family))
        .find((found) => found !== undefined);
      if (address === undefined) continue;
      for (const { protocol, port } of to.ports) flows.push({ from, to, address, protocol, port });
    }
  }
  return flows;
}

/** Formats a flow as `from -> to (address) PROTOCOL/port`. */
export function describeFlow(flow: PodFlow): string {
  return `${flow.from.name} -> ${flow.to.name} (${formatAddress(flow.address)}) ${flow.protocol}/${flow.port}`;
}
