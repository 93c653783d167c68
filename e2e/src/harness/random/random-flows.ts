import type { Choices } from "@bulrush/testkit";
import type { RandomPod } from "./random-cluster.ts";
import { FIRST_SOURCE_PORT, LAST_SOURCE_PORT, SERVED_PORTS } from "./vocabulary.ts";

/** A generated flow that can be both evaluated with `explain` and probed with real packets. */
export interface RandomFlow {
  readonly from: string;
  readonly to: string;
  readonly family: 4 | 6;
  readonly address: string;
  readonly protocol: "TCP" | "UDP" | "SCTP" | "ICMP";
  /** Destination port, or 0 for ICMP. */
  readonly port: number;
  /** Source port. Absent for ICMP. */
  readonly sourcePort?: number;
  /** Payload size in bytes. Set only for flows that exceed the MTU to test fragmentation. */
  readonly payloadBytes?: number;
}

/** A payload size above the MTU, which forces IP fragmentation. */
const FRAGMENTED_BYTES = 4000;

/**
 * Picks random flows between existing pods. Each flow gets a new source port, because packets that match an established
 * conntrack entry bypass the current policy.
 */
export class FlowPicker {
  #nextPort = FIRST_SOURCE_PORT;
  readonly #lowPortsUsed = new Set<string>();

  pick(choices: Choices, pods: readonly RandomPod[], count: number): RandomFlow[] {
    const flows: RandomFlow[] = [];
    for (let i = 0; i < count; i++) {
      const flow = this.#pickFlow(choices, pods);
      if (flow !== undefined) flows.push(flow);
    }
    return flows;
  }

  /**
   * Returns the flow to probe again after an unexpected result. A dynamically allocated source port is replaced with a
   * new port.
   */
  forRetry(flow: RandomFlow): RandomFlow[] {
    if (flow.sourcePort === undefined || flow.sourcePort < FIRST_SOURCE_PORT) return [flow];
    return [{ ...flow, sourcePort: this.allocatePort() }];
  }

  #pickFlow(choices: Choices, pods: readonly RandomPod[]): RandomFlow | undefined {
    const [from, to] = choices.some(pods, 2, 2);
    if (from === undefined || to === undefined) return undefined;
    const address = choices.pick(to.addresses);
    const family = address.includes(":") ? 6 : 4;
    const sourceAddress = from.addresses.find((text) => text.includes(":") === (family === 6));
    if (sourceAddress === undefined) return undefined;
    const endpoints = { from: from.name, to: to.name, family, address } as const;
    const large = choices.chance(0.1) ? { payloadBytes: FRAGMENTED_BYTES } : {};
    if (choices.chance(0.12)) return { ...endpoints, protocol: "ICMP", port: 0, ...large };
    const { protocol, port } = choices.pick(SERVED_PORTS);
    const lowPort = protocol === "TCP" && choices.chance(0.1) ? choices.pick([80, 81]) : undefined;
    // Only TCP reuses a listening port as its source port. A second UDP socket would steal the listener's datagrams.
    const isFree = lowPort !== undefined && this.#reserveLowPort(`${sourceAddress} ${lowPort}`, `${address} ${port}`);
    const sourcePort = isFree ? lowPort : this.allocatePort();
    return { ...endpoints, protocol, port, sourcePort, ...(protocol === "UDP" ? large : {}) };
  }

  /**
   * Reserves a pair of listening ports for one flow. Returns false if the pair was already used in either direction.
   */
  #reserveLowPort(from: string, to: string): boolean {
    const endpoints = [from, to].sort().join(" ");
    if (this.#lowPortsUsed.has(endpoints)) return false;
    this.#lowPortsUsed.add(endpoints);
    return true;
  }

  /** Returns a source port that no recent flow has used. */
  allocatePort(): number {
    if (this.#nextPort > LAST_SOURCE_PORT) this.#nextPort = FIRST_SOURCE_PORT;
    return this.#nextPort++;
  }
}

/** Formats a flow for failure messages. */
export function describeRandomFlow(flow: RandomFlow): string {
  const from = flow.sourcePort === undefined ? flow.from : `${flow.from}:${flow.sourcePort}`;
  const size = flow.payloadBytes === undefined ? "" : `, ${flow.payloadBytes} bytes`;
  const port = flow.protocol === "ICMP" ? "" : `/${flow.port}`;
  return `${from} -> ${flow.to} (${flow.address}) ${flow.protocol}${port}${size}`;
}
