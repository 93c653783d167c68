import { type Contents, entriesOf, V4, V6, PORT_NUMBERS } from "@bulrush/calc/testing";
import { formatAddress, parseAddress } from "@bulrush/ip";
import { PROTOCOL_NUMBERS, type WorkloadEndpoint, type WorkloadEndpointKey } from "@bulrush/model";
import type { Choices } from "@bulrush/testkit";
import type { Flow, FlowEnd } from "../flow/flow.ts";
import type { Packet } from "./packet.ts";

/** A generated flow, with the resolved packet and endpoints that tests need to compute its expected verdict. */
export interface RandomFlow {
  readonly flow: Flow;
  readonly packet: Packet;
  /** The source workload, or undefined for an external address. */
  readonly source: WorkloadEndpoint | undefined;
  readonly destination: WorkloadEndpoint | undefined;
}

interface End {
  readonly flowEnd: FlowEnd;
  readonly workload: WorkloadEndpoint | undefined;
  /** The endpoint's first IPv4 address and first IPv6 address. */
  readonly addresses: { readonly 4: string | undefined; readonly 6: string | undefined };
}

/**
 * Generates a flow that involves at least one workload. Returns undefined if the source and destination have no IP
 * version in common.
 */
export function randomFlow(choices: Choices, contents: Contents): RandomFlow | undefined {
  const workloads = entriesOf(contents, "WorkloadEndpoint");
  if (workloads.length === 0) return undefined;
  const local = workloadEnd(choices.pick(workloads));
  const peer = choices.chance(0.7) ? workloadEnd(choices.pick(workloads)) : addressEnd(choices, workloads);
  const [source, destination] = choices.chance(0.1)
    ? [local, domainEnd(choices)]
    : choices.chance(0.5)
      ? [local, peer]
      : [peer, local];
  const families = ([4, 6] as const).filter(
    (family) => source.addresses[family] !== undefined && destination.addresses[family] !== undefined,
  );
  const [first] = families;
  if (first === undefined) return undefined;
  // A name has no IP version to default to.
  const isExplicit = choices.chance(0.4) || "domain" in destination.flowEnd;
  const ipVersion = isExplicit ? choices.pick(families) : first;
  const transport = randomProtocol(choices, ipVersion);
  const addressOf = (end: End): Packet["src"]["address"] => {
    const address = parseAddress(end.addresses[ipVersion] ?? "");
    if (address === undefined) throw new Error("workload has no valid address");
    return address;
  };
  return {
    flow: {
      source: source.flowEnd,
      destination: destination.flowEnd,
      ...transport,
      ...(isExplicit && { ipVersion }),
    },
    packet: {
      ipVersion,
      protocol:
        typeof transport.protocol === "number" ? transport.protocol : (PROTOCOL_NUMBERS.get(transport.protocol) ?? 0),
      src: { address: addressOf(source), port: transport.sourcePort },
      dst: { address: addressOf(destination), port: transport.port },
      ...("domain" in destination.flowEnd && destination.flowEnd),
      icmp: transport.icmp && { type: transport.icmp.type, code: transport.icmp.code ?? 0 },
    },
    source: source.workload,
    destination: destination.workload,
  };
}

function randomProtocol(
  choices: Choices,
  ipVersion: 4 | 6,
): Pick<Flow, "protocol" | "port" | "sourcePort" | "icmp"> & {
  readonly protocol: string | number;
} {
  if (choices.chance(0.2))
    return {
      protocol: ipVersion === 4 ? choices.pick(["icmp", 1]) : choices.pick(["icmpv6", 58]),
      ...(choices.chance(0.8) && {
        icmp: { type: choices.pick([0, 8, 3]), ...(choices.chance(0.7) && { code: choices.pick([0, 3]) }) },
      }),
    };
  // ESP has no ports, and no built-in rule drops it.
  if (choices.chance(0.1)) return { protocol: 50 };
  return {
    protocol: choices.pick(["tcp", "tcp", "tcp", 6, 6, "udp", 17, "sctp"]),
    port: choices.pick([...PORT_NUMBERS, 9]),
    ...(choices.chance(0.4) && { sourcePort: choices.pick([...PORT_NUMBERS, 40_000]) }),
  };
}

function workloadEnd([key, value]: readonly [WorkloadEndpointKey, WorkloadEndpoint]): End {
  const { hostname, orchestrator, workload, endpoint } = key;
  return {
    flowEnd: { endpoint: { hostname, orchestrator, workload, endpoint } },
    workload: value,
    addresses: { 4: value.ipv4_nets[0]?.split("/")[0], 6: value.ipv6_nets[0]?.split("/")[0] },
  };
}

function domainEnd(choices: Choices): End {
  const domain = choices.pick(["example.com", "api.example.com", "a.b.example.com", "myexample.com", "example.org"]);
  return { flowEnd: { domain }, workload: undefined, addresses: { 4: "8.8.8.8", 6: "2001:db8::1" } };
}

/** Picks an address that belongs to at most one workload, because a shared address is ambiguous. */
function addressEnd(choices: Choices, workloads: readonly (readonly [WorkloadEndpointKey, WorkloadEndpoint])[]): End {
  const text = choices.pick([...V4, ...V6, "192.168.0.1", "8.8.8.8", "2001:db8::1"]);
  const owners = workloads.filter(([, { ipv4_nets, ipv6_nets }]) =>
    [...ipv4_nets, ...ipv6_nets].some((net) => net.split("/")[0] === text),
  );
  if (owners.length > 1) return addressEnd(choices, workloads);
  const address = parseAddress(text);
  if (address === undefined) throw new Error(`not an address: ${text}`);
  return {
    flowEnd: { address: formatAddress(address) },
    workload: owners[0]?.[1],
    addresses: address.family === 4 ? { 4: text, 6: undefined } : { 4: undefined, 6: text },
  };
}
