import { parseDscp } from "@bulrush/config";
import { type Issue, type QoSControls, warningAt, type WorkloadEndpointSpec } from "@bulrush/model";
import { parseQuantity } from "./quantity.ts";

const PREFIX = "qos.projectcalico.org/";

/**
 * The inclusive range of each QoS control. Bandwidth and Peakrate are in bits per second, Burst is in bits, and
 * PacketRate is in packets per second.
 */
const QOS_BOUNDS = {
  Bandwidth: [1e3, 1e15],
  Burst: [1e3, 34_359_738_360],
  Peakrate: [1.01e3, 1.01e15],
  Minburst: [1e3, 1e8],
  PacketRate: [1, 1e4],
  PacketBurst: [1, 1e4],
  MaxConnections: [1, 4_294_967_295],
} as const;

type QosControl = keyof typeof QOS_BOUNDS;

const DEFAULT_BURST = 2 ** 32;
const DEFAULT_PACKET_BURST = 5;

/**
 * Parses the QoS annotations of a pod, or returns undefined if it has none. Out-of-range values are clamped and invalid
 * values are ignored, each with a warning in `issues`.
 */
export function qosControlsOf(annotations: Readonly<Record<string, string>>, issues: Issue[]): QoSControls | undefined {
  if (!Object.keys(annotations).some(isQosAnnotation)) return undefined;
  const out: Record<string, number> = {};
  for (const direction of ["ingress", "egress"] as const)
    Object.assign(out, controlsForDirection(direction, annotations, issues));
  const dscp = annotations[`${PREFIX}dscp`];
  if (dscp !== undefined) {
    const value = parseDscp(dscp);
    if (value === undefined)
      issues.push(warningAt(["metadata", "annotations", `${PREFIX}dscp`], `Ignoring invalid DSCP value "${dscp}"`));
    else out["dscp"] = value;
  }
  return Object.keys(out).length > 0 ? out : undefined;
}

function isQosAnnotation(annotation: string): boolean {
  return annotation.startsWith(PREFIX) || annotation.endsWith("gress-bandwidth");
}

function controlsForDirection(
  direction: "ingress" | "egress",
  annotations: Readonly<Record<string, string>>,
  issues: Issue[],
): Record<string, number> {
  const out: Record<string, number> = {};
  const nameOf = (control: QosControl): string => `${PREFIX}${direction}${control}`;
  const warn = (name: string, message: string) => issues.push(warningAt(["metadata", "annotations", name], message));
  const read = (control: QosControl, name = nameOf(control)): number | undefined => {
    const text = annotations[name];
    if (text === undefined) return undefined;
    const value = parseQuantity(text);
    if (value === undefined) {
      warn(name, `Ignoring invalid quantity "${text}"`);
      return undefined;
    }
    const [low, high] = QOS_BOUNDS[control];
    const clamped = Math.min(high, Math.max(low, value));
    if (clamped !== value) warn(name, `"${text}" is outside the range ${low} to ${high}; using ${clamped}`);
    return clamped;
  };
  const set = (control: QosControl, value: number | undefined): void => {
    if (value !== undefined) out[`${direction}${control}`] = value;
  };
  const bandwidth = read("Bandwidth") ?? read("Bandwidth", `kubernetes.io/${direction}-bandwidth`);
  const burst = read("Burst");
  let peakrate = read("Peakrate");
  if (peakrate !== undefined && peakrate <= (bandwidth ?? 0)) {
    warn(nameOf("Peakrate"), "Ignoring peak rate: must be greater than the bandwidth");
    peakrate = undefined;
  }
  set("Bandwidth", bandwidth);
  if (bandwidth !== undefined) set("Burst", burst ?? DEFAULT_BURST);
  set("Peakrate", peakrate);
  const minburst = read("Minburst");
  if (peakrate !== undefined) set("Minburst", minburst);
  else if (minburst !== undefined) warn(nameOf("Minburst"), "Ignoring minimum burst: requires a peak rate");
  const packetRate = read("PacketRate");
  const packetBurst = read("PacketBurst");
  set("PacketRate", packetRate);
  if (packetRate !== undefined) set("PacketBurst", packetBurst ?? DEFAULT_PACKET_BURST);
  set("MaxConnections", read("MaxConnections"));
  return out;
}

/** Clamps the validated QoS controls of a v3 endpoint to their allowed ranges. A limit of 0 means no limit. */
export function clampQosControls({
  dscp,
  ...limits
}: NonNullable<WorkloadEndpointSpec["qosControls"]>): QoSControls | undefined {
  const out: Record<string, number> = {};
  for (const direction of ["ingress", "egress"] as const) {
    for (const [control, [low, high]] of Object.entries(QOS_BOUNDS)) {
      const value = limits[`${direction}${control as QosControl}`];
      if (value) out[direction + control] = Math.min(high, Math.max(low, Number(value)));
    }
  }
  const codePoint = parseDscp(dscp);
  if (codePoint !== undefined) out["dscp"] = codePoint;
  return Object.keys(out).length > 0 ? out : undefined;
}
