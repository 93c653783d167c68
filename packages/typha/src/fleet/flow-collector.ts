import { isIP } from "node:net";
import { type Clock, Throttle } from "@bulrush/base";
import { FLOW_REPORT_LIMITS, flowKey, type FlowReport } from "@bulrush/proto";
import type { PeerFlows } from "@bulrush/proto/admin";
import type { ClientSession } from "../server/client-session.ts";
import { ownerOf } from "../server/sync-server.ts";
import type { Transport } from "../server/transport.ts";
import type { AddressIndex } from "./address-index.ts";
import { FlowTable } from "./flow-table.ts";

/** Number of reports that a connection may send at once, for example after a network stall. */
const BURST = 5;

interface Reporter {
  readonly hello: Pick<NonNullable<ClientSession["hello"]>, "hostname"> | undefined;
  readonly transport: Pick<Transport, "node" | "peer">;
}

/** Aggregates the flow reports of this replica's agents, and names both ends of each flow. */
export class FlowCollector {
  readonly #instance: string;
  readonly #clock: Clock;
  readonly #addresses: Pick<AddressIndex, "describe">;
  readonly #table: FlowTable;
  readonly #throttles = new WeakMap<Reporter, Throttle>();
  #nextId = 1;
  #lostPackets = 0;

  constructor(instance: string, clock: Clock, addresses: Pick<AddressIndex, "describe">) {
    this.#instance = instance;
    this.#clock = clock;
    this.#addresses = addresses;
    this.#table = new FlowTable(instance);
  }

  /** Records a report under the connection's node. Excess reports and invalid addresses count as lost packets. */
  add(reporter: Reporter, { flows, lost }: FlowReport): void {
    const node = reporter.transport.node ?? reporter.hello?.hostname ?? "";
    const isAllowed = this.#takePermit(reporter);
    const owner = ownerOf(reporter.transport);
    const lastAt = new Date(this.#clock.nowMs()).toISOString();
    this.#lostPackets += lost;
    for (const flow of flows) {
      if (!isAllowed || isIP(flow.source) === 0 || isIP(flow.destination) === 0) {
        this.#lostPackets += flow.packets;
        continue;
      }
      // A node decides only for its own endpoints, so it cannot attribute a verdict to a pod on another node.
      const source = this.#addresses.describe(flow.source, flow.direction === "egress" ? node : undefined);
      const destination = this.#addresses.describe(flow.destination, flow.direction === "ingress" ? node : undefined);
      // The names are part of the key because addresses are reused.
      const key = [flowKey(flow), source.namespace, source.name, destination.namespace, destination.name, node].join(
        "\n",
      );
      const { id, firstAt, packets } = this.#table.get(key) ?? {
        id: `${this.#instance}-${this.#nextId++}`,
        firstAt: lastAt,
        packets: 0,
      };
      const view = {
        id,
        firstAt,
        lastAt,
        node,
        ...flow,
        source,
        destination,
        port: flow.port ?? null,
        packets: packets + flow.packets,
      };
      this.#lostPackets += this.#table.set(key, view, owner);
    }
  }

  /** Returns the flows that have changed since `cursor`, and the packets lost since startup. */
  view(cursor: string | undefined): Omit<PeerFlows, "reportingAgents"> {
    return {
      instance: this.#instance,
      ...this.#table.since(cursor, this.#clock.nowMs()),
      lostPackets: this.#lostPackets,
    };
  }

  #takePermit(reporter: Reporter): boolean {
    const nowMs = this.#clock.monotonicMs();
    const { intervalMs } = FLOW_REPORT_LIMITS;
    const throttle = this.#throttles.get(reporter) ?? new Throttle(nowMs, BURST, intervalMs, BURST);
    this.#throttles.set(reporter, throttle);
    return throttle.take(nowMs) === 0;
  }
}
