import { type CancelTimer, messageOf } from "@bulrush/base";
import type { LogMonitor, LogPacket } from "@bulrush/netlink";
import type { FlowBatch, FlowRecord, FlowSource } from "../../api/flow-record.ts";
import type { Host, Reconciler } from "../../core/reconciler.ts";
import { addressesOf } from "../../core/workload-endpoints.ts";
import { FLOW_LOG_GROUPS, parseFlowPrefix } from "../policy/render/flow-prefix.ts";
import { protocolLiteral } from "../policy/render/rule/protocol.ts";

/** Packets of one flow and rule within this time are one record. */
const SPAN_MS = 1000;
/** Flows of one span; packets of more are counted as lost. */
const MAX_FLOWS = 1000;
const RETRY_MS = 10_000;

/**
 * Makes records of flows out of the packets that our rules hand up.
 *
 *     rule (10 packets a second) ──> kernel buffer ──> by flow and rule, for a second ──> onFlows
 *
 * Groups that another program holds are asked for again every 10 s.
 * Invariant: `#flows` is not empty, or `#lost` not 0, exactly while the flush timer is set.
 */
export class FlowLog implements Reconciler {
  readonly #host: Host;
  readonly #onFlows: (batch: FlowBatch) => void;
  #monitor: LogMonitor | undefined;
  #retry: CancelTimer | undefined;
  #flush: CancelTimer | undefined;
  readonly #flows = new Map<string, { record: FlowRecord; packets: number }>();
  #lost = 0;
  #warned = false;

  constructor(host: Host, onFlows: (batch: FlowBatch) => void) {
    this.#onFlows = onFlows;
    this.#host = host;
  }

  start(): void {
    if (!this.#host.config.flowLog) return;
    this.#retry = undefined;
    try {
      this.#monitor = this.#host.kernel.openLogMonitor({
        groups: Object.values(FLOW_LOG_GROUPS),
        onPackets: (packets) => {
          for (const packet of packets) this.#take(packet);
        },
        onLost: () => this.#lose(),
        onError: (error) => this.#fail(error),
      });
      this.#warned = false;
    } catch (error) {
      this.#fail(error);
    }
  }

  async stop(): Promise<void> {
    this.#retry?.();
    this.#flush?.();
    await this.#monitor?.close();
  }

  #fail(error: unknown): void {
    this.#monitor = undefined;
    if (this.#host.signal.aborted) return;
    // The same failure every ten seconds is said once.
    if (!this.#warned)
      this.#host.log("warn", "Take the packet log, will try again every 10 s", { error: messageOf(error) });
    this.#warned = true;
    this.#retry = this.#host.clock.after(RETRY_MS, () => this.start());
  }

  #take(packet: LogPacket): void {
    const source = parseFlowPrefix(packet.prefix);
    if (source === undefined) return;
    const key = [
      packet.prefix,
      packet.source,
      packet.destination,
      packet.protocol,
      packet.sourcePort,
      packet.destinationPort,
      packet.icmp?.type,
      packet.icmp?.code,
    ].join(" ");
    const known = this.#flows.get(key);
    if (known !== undefined) known.packets++;
    else if (this.#flows.size >= MAX_FLOWS) this.#lose();
    else this.#flows.set(key, { record: this.#record(packet, source), packets: 1 });
    this.#arm();
  }

  #lose(): void {
    this.#lost++;
    this.#arm();
  }

  #arm(): void {
    this.#flush ??= this.#host.clock.after(SPAN_MS, () => {
      this.#flush = undefined;
      const flows = [...this.#flows.values()].map(({ packets, record }) => ({ ...record, packets }));
      const lost = this.#lost;
      this.#flows.clear();
      this.#lost = 0;
      this.#onFlows({ flows, lost });
    });
  }

  #record(packet: LogPacket, source: FlowSource): FlowRecord {
    const { clock, endpoints, interfaces } = this.#host;
    // What comes to an endpoint goes out by its interface, and what leaves it came in by it.
    const device = source.direction === "ingress" ? packet.outDevice : packet.inDevice;
    // A host endpoint's packets have the one device of their hook.
    const name = interfaces.byIndex(device ?? packet.inDevice ?? packet.outDevice ?? 0)?.name ?? "";
    const address = source.direction === "ingress" ? packet.destination : packet.source;
    const workload =
      endpoints.ownerOf(name) ??
      endpoints
        .bridged()
        .find(({ attachment, endpoint }) => attachment.bridge === name && addressesOf(endpoint).includes(address));
    return {
      ...source,
      atMs: clock.nowMs(),
      endpoint: workload?.id.workload ?? name,
      interfaceName: name,
      source: packet.source,
      destination: packet.destination,
      protocol: String(protocolLiteral({ number: packet.protocol })),
      ...(packet.sourcePort === undefined ? {} : { sourcePort: packet.sourcePort }),
      ...(packet.destinationPort === undefined ? {} : { destinationPort: packet.destinationPort }),
      ...(packet.icmp === undefined ? {} : { icmp: packet.icmp }),
      packets: 1,
    };
  }
}
