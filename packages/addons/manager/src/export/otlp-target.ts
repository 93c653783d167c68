import { type Clock, getOrInsert, messageOf, truncate } from "@bulrush/base";
import { programVersion } from "@bulrush/base/version";
import { localEnd, peerName, type RecordedFlow } from "@bulrush/proto/flows";
import type { Logger } from "@bulrush/runtime";
import { type Attributes, diag, DiagLogLevel, type HrTime, SeverityNumber } from "@opentelemetry/api";
import { OTLPLogExporter } from "@opentelemetry/exporter-logs-otlp-proto";
import { detectResources, envDetector, resourceFromAttributes } from "@opentelemetry/resources";
import type { ExportEntry, Send } from "./export-queue.ts";

const SCOPE = { name: "bulrush.flows" };

/**
 * Returns a function that sends lines as OTLP log records. It calls the exporter directly, because the SDK's batch
 * processor does not tell which records it dropped. The exporter reads the `OTEL_EXPORTER_OTLP_*` variables.
 */
export function otlpTarget(url: string, clock: Clock, logger: Logger): Send {
  // Unreadable certificates and partly rejected requests are reported only to this global logger.
  let lastWarning = "";
  let rejection: Error | undefined;
  const warn = (message: string, detail: unknown = ""): void => {
    const warning = truncate(`${message} ${messageOf(detail)}`, 500);
    if (/"rejectedLogRecords":"?[1-9]/.test(warning)) rejection = new Error(warning);
    else if (warning !== lastWarning) logger.warn("The OTLP exporter reported a problem", { warning });
    lastWarning = warning;
  };
  diag.setLogger({ error: warn, warn, info: warn, debug: warn, verbose: warn }, DiagLogLevel.WARN);

  // The resource is the agent that recorded a flow, and not the manager that passes it on.
  const identity = { "service.name": "bulrush-agent", "service.version": programVersion() };
  const common = resourceFromAttributes(identity).merge(detectResources({ detectors: [envDetector] }));
  return async (lines) => {
    // A new exporter reads renewed certificates. It has no way to close an idle connection.
    const exporter = new OTLPLogExporter({ url, headers: { connection: "close" } });
    const now = hrTime(clock.nowMs());
    const shared = { instrumentationScope: SCOPE, hrTimeObserved: now, droppedAttributesCount: 0 };
    const resources = new Map([["", common]]);
    const records = lines.map((text) => {
      const entry = JSON.parse(text) as ExportEntry;
      const { node } = "gap" in entry ? entry.gap : entry;
      const resource = getOrInsert(resources, node, () => common.merge(resourceFromAttributes({ "host.name": node })));
      return { ...shared, resource, ...recordOf(entry, text, now) };
    });
    rejection = undefined;
    const error = await new Promise<Error | undefined>((resolve) =>
      exporter.export(records, (result) => resolve(result.error ?? rejection)),
    );
    // The error for a host with several addresses has no message of its own.
    if (error !== undefined) throw error instanceof AggregateError ? (error.errors[0] as Error) : error;
  };
}

/** The fields of an OpenTelemetry log record that describe a flow or a gap. */
interface EventFields {
  readonly eventName: string;
  readonly hrTime: HrTime;
  readonly severityText: string;
  readonly severityNumber: SeverityNumber;
  readonly body: string;
  readonly attributes: Attributes;
}

function recordOf(entry: ExportEntry, text: string, now: HrTime): EventFields {
  const isGap = "gap" in entry;
  const severityText = isGap || entry.decision.verdict === "deny" ? "WARN" : "INFO";
  const attributes = isGap
    ? { "k8s.namespace.name": entry.gap.namespace, "bulrush.flow_gap.kind": entry.gap.kind }
    : attributesOf(entry);
  return {
    eventName: isGap ? "bulrush.flow_gap" : "bulrush.flow",
    // Log stores refuse old records, and a refused gap would hold back all flows.
    hrTime: isGap ? now : hrTime(entry.lastMs),
    severityText,
    severityNumber: SeverityNumber[severityText],
    body: text,
    attributes: Object.fromEntries(Object.entries(attributes).filter(([, value]) => (value ?? "") !== "")),
  };
}

/** The names without the prefix `bulrush` are OpenTelemetry's semantic conventions. */
function attributesOf(flow: RecordedFlow): Attributes {
  return {
    "k8s.namespace.name": localEnd(flow).namespace,
    "source.address": flow.source.address,
    "destination.address": flow.destination.address,
    "destination.port": flow.port,
    "network.transport": flow.protocol,
    "network.type": `ipv${flow.ipVersion}`,
    "bulrush.flow.source": peerName(flow.source),
    "bulrush.flow.destination": peerName(flow.destination),
    "bulrush.flow.service": flow.service?.name,
    "bulrush.flow.domain": flow.domain,
    "bulrush.flow.direction": flow.direction,
    "bulrush.flow.verdict": flow.decision.verdict,
    "bulrush.flow.policy": flow.decision.policy,
    "bulrush.flow.built_in": flow.decision.builtIn,
    "bulrush.flow.staged_verdict": flow.staged?.verdict,
    "bulrush.flow.count": flow.count,
    "bulrush.flow.answered": flow.answered,
  };
}

function hrTime(unixMs: number): HrTime {
  return [Math.floor(unixMs / 1000), Math.floor(unixMs % 1000) * 1e6];
}
