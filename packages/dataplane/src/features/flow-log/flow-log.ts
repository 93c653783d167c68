import { type CancelTimer, messageOf } from "@bulrush/base";
import type { LogMonitor, LogPacket } from "@bulrush/netlink";
import type { ToDataplane } from "@bulrush/proto";
import type { FlowBatch, FlowRecord, FlowSource } from "../../api/flow-record.ts";
import type { Host, Reconciler } from "../../core/reconciler.ts";
import { addressesOf } from "../../core/workload-endpoints.ts";
import { FLOW_LOG_GROUPS, parseFlowPrefix } from "../policy/render/flow-prefix.ts";
import { protocolLiteral } from "../policy/render/rule/protocol.ts";
import { DeniedNames, type ResolutionsOf } from "./denied-names.ts";

/**
 * Length of the flow log's aggregation window. Packets of the same flow and rule within one window become one record.
 */
const WINDOW_MS = 1000;
/** Maximum number of flows per aggregation window. Packets of further flows are counted as lost. */
const MAX_FLOWS = 1000;
const RETRY_MS = 10_000;

/**
 * Aggregates the packets that policy rules send to NFLOG into flow records.
 *
 *     rule (10 packets/s) ──> kernel buffer ──> aggregate by flow and rule for 1 s ──> onFlows
 *
 * If another process holds the NFLOG groups, binding is retried every 10 s.
 * Invariant: the flush timer is set if and only if `#flows` is not empty or `#lost` is not 0.
 */
export class FlowLog implements Reconciler {
  readonly #host: Host;
  readonly #onFlows: (batch: FlowBatch) => void;
  readonly #names: DeniedNames;
  #monitor: LogMonitor | undefined;
  #cancelRetry: CancelTimer | undefined;
  #cancelFlush: CancelTimer | undefined;
  readonly #flows = new Map<string, { record: FlowRecord; packets: number }>();
  #lost = 0;
  #warned = false;

  constructor(host: Host, resolutionsOf: ResolutionsOf, onFlows: (batch: FlowBatch) => void) {
    this.#names = new DeniedNames(resolutionsOf);
    this.#onFlows = onFlows;
    this.#host = host;
  }

  start(): void {
    if (!this.#host.config.flowLog) return;
    this.#cancelRetry = undefined;
    try {
      this.#monitor = this.#host.kernel.openLogMonitor({
        groups: Object.values(FLOW_LOG_GROUPS),
        onPackets: (packets) => {
          for (const packet of packets) this.#onPacket(packet);
        },
        onLost: () => this.#countLost(),
        onError: (error) => this.#fail(error),
      });
      this.#warned = false;
    } catch (error) {
      this.#fail(error);
    }
  }

  onUpdate(message: ToDataplane): void {
    if (this.#host.config.flowLog) this.#names.onUpdate(message);
  }

  async stop(): Promise<void> {
    this.#cancelRetry?.();
    this.#cancelFlush?.();
    await this.#monitor?.close();
  }

  #fail(error: unknown): void {
    this.#monitor = undefined;
    if (this.#host.signal.aborted) return;
    // Log only the first of consecutive failures.
    if (!this.#warned)
      this.#host.log("warn", "Failed to listen on NFLOG groups; retrying every 10 s", { error: messageOf(error) });
    this.#warned = true;
    this.#cancelRetry = this.#host.clock.after(RETRY_MS, () => this.start());
  }

  #onPacket(packet: LogPacket): void {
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
    const existing = this.#flows.get(key);
    if (existing !== undefined) existing.packets++;
    else if (this.#flows.size >= MAX_FLOWS) this.#countLost();
    else this.#flows.set(key, { record: this.#createRecord(packet, source), packets: 1 });
    this.#scheduleFlush();
  }

  #countLost(): void {
    this.#lost++;
    this.#scheduleFlush();
  }

  #scheduleFlush(): void {
    this.#cancelFlush ??= this.#host.clock.after(WINDOW_MS, () => {
      this.#cancelFlush = undefined;
      const flows = [...this.#flows.values()].map(({ packets, record }) => ({ ...record, packets }));
      const lost = this.#lost;
      this.#flows.clear();
      this.#lost = 0;
      this.#onFlows({ flows, lost });
    });
  }

  #createRecord(packet: LogPacket, source: FlowSource): FlowRecord {
    const { clock, endpoints, interfaces } = this.#host;
    // Ingress packets leave the host through the workload's interface; egress packets arrive on it.
    const device = source.direction === "ingress" ? packet.outDevice : packet.inDevice;
    // Host endpoint packets have only an input or an output device, depending on the hook.
    const name = interfaces.byIndex(device ?? packet.inDevice ?? packet.outDevice ?? 0)?.name ?? "";
    const address = source.direction === "ingress" ? packet.destination : packet.source;
    const workload =
      endpoints.ownerOf(name) ??
      endpoints
        .bridged()
        .find(({ attachment, endpoint }) => attachment.bridge === name && addressesOf(endpoint).includes(address));
    const record: FlowRecord = {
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
    const resolved = workload && this.#names.describe(record, workload.endpoint);
    return resolved === undefined ? record : { ...record, resolved };
  }
}
