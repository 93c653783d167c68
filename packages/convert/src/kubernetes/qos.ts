import { parseDscp } from "@bulrush/config";
import { type Issue, type QoSControls, warningAt, type WorkloadEndpointSpec } from "@bulrush/model";
import { parseQuantity } from "./quantity.ts";

const PREFIX = "qos.projectcalico.org/";

/** Lowest and highest value of each control; the units are bits a second, bits, packets a second, packets, connections. */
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

/** The QoS annotations of a pod; undefined if there are none. What is no good is clamped or left out, with a warning. */
export function qosControlsOf(annotations: Readonly<Record<string, string>>, issues: Issue[]): QoSControls | undefined {
  if (!Object.keys(annotations).some(isQos)) return undefined;
  const out: Record<string, number> = {};
  for (const direction of ["ingress", "egress"] as const)
    Object.assign(out, directionOf(direction, annotations, issues));
  const dscp = annotations[`${PREFIX}dscp`];
  if (dscp !== undefined) {
    const value = parseDscp(dscp);
    if (value === undefined)
      issues.push(warningAt(["metadata", "annotations", `${PREFIX}dscp`], `Not a DSCP: "${dscp}"; left out`));
    else out["dscp"] = value;
  }
  return Object.keys(out).length > 0 ? out : undefined;
}

function isQos(annotation: string): boolean {
  return annotation.startsWith(PREFIX) || annotation.endsWith("gress-bandwidth");
}

function directionOf(
  direction: "ingress" | "egress",
  annotations: Readonly<Record<string, string>>,
  issues: Issue[],
): Record<string, number> {
  const out: Record<string, number> = {};
  const warn = (control: QosControl, message: string): void => {
    issues.push(warningAt(["metadata", "annotations", `${PREFIX}${direction}${control}`], message));
  };
  const read = (control: QosControl, text: string | undefined): number | undefined => {
    if (text === undefined) return undefined;
    const value = parseQuantity(text);
    if (value === undefined) {
      warn(control, `Not a quantity: "${text}"; left out`);
      return undefined;
    }
    const [low, high] = QOS_BOUNDS[control];
    const clamped = Math.min(high, Math.max(low, value));
    if (clamped !== value) warn(control, `"${text}" is outside ${low} to ${high}; ${clamped} is used`);
    return clamped;
  };
  const own = (control: QosControl): number | undefined =>
    read(control, annotations[`${PREFIX}${direction}${control}`]);
  const set = (control: QosControl, value: number | undefined): void => {
    if (value !== undefined) out[`${direction}${control}`] = value;
  };
  const bandwidth = own("Bandwidth") ?? read("Bandwidth", annotations[`kubernetes.io/${direction}-bandwidth`]);
  const burst = own("Burst");
  let peakrate = own("Peakrate");
  if (peakrate !== undefined && peakrate <= (bandwidth ?? 0)) {
    warn("Peakrate", "Must be above the bandwidth; left out");
    peakrate = undefined;
  }
  set("Bandwidth", bandwidth);
  if (bandwidth !== undefined) set("Burst", burst ?? DEFAULT_BURST);
  set("Peakrate", peakrate);
  const minburst = own("Minburst");
  if (peakrate !== undefined) set("Minburst", minburst);
  else if (minburst !== undefined) warn("Minburst", "Means nothing without a peak rate; left out");
  const packetRate = own("PacketRate");
  const packetBurst = own("PacketBurst");
  set("PacketRate", packetRate);
  if (packetRate !== undefined) set("PacketBurst", packetBurst ?? DEFAULT_PACKET_BURST);
  set("MaxConnections", own("MaxConnections"));
  return out;
}

/** Clamps the validated controls of a v3 endpoint to their bounds. A limit of 0 means no limit. */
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
