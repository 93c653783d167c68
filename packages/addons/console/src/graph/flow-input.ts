import type { Flow, FlowEnd } from "@bulrush/verdict";

/** A flow as the user entered it in the Explain form. */
export interface FlowInput {
  readonly from: string;
  readonly to: string;
  readonly protocol: string;
  /** The destination port, or "" for protocols without ports. */
  readonly port: string;
  readonly sourcePort?: string;
  readonly icmpType?: string;
  readonly icmpCode?: string;
  readonly ipVersion?: string;
}

/** Fills in the Explain form for a flow. */
export function flowInput({ source, destination, protocol, port, sourcePort, icmp, ipVersion }: Flow): FlowInput {
  return {
    from: endText(source),
    to: endText(destination),
    protocol: String(protocol),
    port: String(port ?? ""),
    ...(sourcePort !== undefined && { sourcePort: String(sourcePort) }),
    ...(icmp !== undefined && { icmpType: String(icmp.type), icmpCode: String(icmp.code ?? 0) }),
    ...(ipVersion === 6 && { ipVersion: "6" }),
  };
}

function endText(end: FlowEnd): string {
  if ("endpoint" in end) return end.endpoint.workload;
  if ("workload" in end) return end.workload;
  if ("host" in end) return `node:${end.host}`;
  if ("hostEndpoint" in end) return `hostendpoint:${end.hostEndpoint}`;
  if ("address" in end) return end.address;
  return "domain" in end ? end.domain : "";
}
