import { type Connection, isAllTraffic, samplePacket, type Traffic, trafficText } from "@bulrush/analysis";
import type { Flow, FlowEnd } from "@bulrush/verdict";
import type { DeniedFlowView } from "@bulrush/proto/admin";
import type { MapConnection } from "./map-view.ts";
import type { FlowInput } from "./flow-input.ts";

/** Splits a connection by protocol and port range, because a different rule may allow each. */
export function allowedConnections({ from, to, traffic, isPartial, example }: Connection): MapConnection[] {
  // The example's pods may not be allowed the rest of a partial connection's traffic.
  if (isPartial === true || isAllTraffic(traffic))
    return [{ from, to, ports: trafficText(traffic), flow: toInput(example), ...(isPartial && { isPartial }) }];
  const { source, destination, ipVersion } = example;
  return traffic
    .flatMap((entry): Traffic[] => entry.ports?.map((range) => ({ ...entry, ports: [range] })) ?? [entry])
    .map((entry) => ({
      from,
      to,
      ports: trafficText([entry]),
      flow: toInput({ source, destination, ...(ipVersion && { ipVersion }), ...samplePacket(entry) }),
    }));
}

export function deniedConnection(report: DeniedFlowView): MapConnection {
  const { source, destination, protocol, port } = report;
  const nameOf = ({ namespace, name, address }: DeniedFlowView["source"]): string =>
    namespace === null || name === null ? address : `${namespace}/${name}`;
  const [from, to] = [nameOf(source), nameOf(destination)];
  return {
    from,
    to,
    ports: `${protocol.toUpperCase()} ${port ?? ""}`.trim(),
    flow: { from, to, protocol, port: String(port ?? ""), ...(source.address.includes(":") && { ipVersion: "6" }) },
    report,
  };
}

function toInput({ source, destination, protocol, port, sourcePort, icmp, ipVersion }: Flow): FlowInput {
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
