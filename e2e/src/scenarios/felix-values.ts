import { FELIX_FIELDS, felixResourceProblems, type SettingsTable } from "@bulrush/config";

/** A field of FelixConfiguration with a value that is not the default. */
export interface FieldValue {
  readonly field: string;
  readonly parameter: string;
  readonly value: unknown;
}

/**
 * Non-default test values by parameter name, chosen so that they do not affect the test traffic. Values for all other
 * parameters are derived from their types.
 */
const VALUES: Readonly<Record<string, unknown>> = {
  InterfacePrefix: "cali,eni",
  InterfaceExclude: "kube-ipvs0,dummy0",
  NftablesMarkMask: 0xffff,
  DeviceRouteSourceAddress: "192.0.2.1",
  DeviceRouteSourceAddressIPv6: "2001:db8::1",
  DeviceRouteProtocol: 55,
  NATPortRange: "20000:30000",
  NATOutgoingAddress: "192.0.2.1",
  IptablesNATOutgoingInterfaceFilter: "eth+",
  MTUIfacePattern: "^eth.*",
  ExternalNodesCIDRList: ["198.51.100.7/32"],
  FailsafeInboundHostPorts: [{ protocol: "TCP", port: 22 }],
  FailsafeOutboundHostPorts: [{ protocol: "UDP", port: 53 }],
  HealthTimeoutOverrides: [{ name: "CalculationGraph", timeout: "45s" }],
  FeatureDetectOverride: "ChecksumOffloadBroken=true",
  LogActionRateLimit: "100/second",
  MetadataAddr: "127.0.0.2",
  LogPrefix: "other",
  KubeNodePortRanges: ["30000:31000"],
  PrometheusMetricsHost: "127.0.0.1",
  PrometheusMetricsCertFile: "/nowhere/cert",
  PrometheusMetricsKeyFile: "/nowhere/key",
  PrometheusMetricsCAFile: "/nowhere/ca",
  HealthHost: "127.0.0.1",
  EndpointStatusPathPrefix: "/run/bulrush/status",
  IPv4NormalRoutePriority: 1030,
  IPv6NormalRoutePriority: 1030,
  BPFLogFilters: { all: "tcp" },
  BPFConntrackTimeouts: { udpTimeout: "30s" },
  RouteTableRange: { min: 10, max: 20 },
  RouteTableRanges: [{ min: 10, max: 20 }],
};

/** Returns a valid, non-default value for a FelixConfiguration field, chosen from a list of candidates. */
function nonDefaultValue(
  field: string,
  { type, default: fallback = type.zero as string }: SettingsTable[string],
): unknown {
  const enumValues =
    (type.field.schema["enum"] as string[] | undefined) ?? /^one of (.*)$/.exec(type.label)?.[1]?.split(", ");
  const candidates = enumValues ?? [true, false, Number(fallback) + 1, 7, "77s", ["192.0.2.0/24"]];
  const value = candidates.find(
    (candidate) => candidate !== fallback && felixResourceProblems({ spec: { [field]: candidate } }).length === 0,
  );
  if (value === undefined) throw new Error(`Add a value for ${field} to VALUES`);
  return value;
}

/** A non-default value for every FelixConfiguration field that maps to an agent setting. */
export const FIELD_VALUES: readonly FieldValue[] = [...FELIX_FIELDS].map(([field, setting]) => ({
  field,
  parameter: setting.standsInFor ?? setting.name,
  value: VALUES[setting.standsInFor ?? setting.name] ?? nonDefaultValue(field, setting),
}));
