import type { FlowVerdict } from "./flow.ts";

/** Returns a line for each end of a flow that is a node, such as "source: node elm, address 192.0.2.11". */
export function nodeEndsText({ sourceNode, destinationNode, ipVersion }: FlowVerdict): string[] {
  return Object.entries({ source: sourceNode, destination: destinationNode }).flatMap(([label, end]) => {
    if (end === undefined) return [];
    const address =
      end.address === undefined ? `no known IPv${ipVersion} address` : `${end.role ?? "address"} ${end.address}`;
    return `${label}: node ${end.name}, ${address}`;
  });
}
