import type { NftConnection, Statement } from "@bulrush/nftables";
import type { DataplaneProfile, DataplaneRule, DataplaneWorkloadEndpoint, ToDataplane } from "@bulrush/proto";
import type { Log } from "../../api/handle.ts";
import type { DataplaneConfig } from "../../config/dataplane-config.ts";
import { probe } from "../../kernel/nftables/probe.ts";
import { flowLogRules } from "./render/flow-log-rule.ts";
import { equals, meta } from "./render/statements.ts";

/** Rule fields that match no packet, because an IPv4 packet never has an IPv6 source. */
const NO_PACKET: Pick<DataplaneRule, "ip_version" | "src_net"> = { ip_version: 4, src_net: ["::/128"] };

/** An optional kernel feature that a workload or policy can require. */
type Feature = "connections" | "packets" | "log" | "dscp";

/** The nftables rules that are used to probe for each optional feature. */
const PROBE_RULES: Readonly<Record<Feature, readonly (readonly Statement[])[]>> = {
  connections: [
    [{ kind: "connlimit", count: 1, over: true }],
    [equals(meta("l4proto"), "tcp"), { kind: "reject", with: "tcp-reset" }],
  ],
  packets: [[{ kind: "limit", rate: 1, unit: "second", burst: 5, over: true }]],
  log: [[{ kind: "log", prefix: "probe", level: "info" }]],
  dscp: [[{ kind: "set-dscp", family: 4, dscp: 1 }]],
};

const UNSUPPORTED_WARNINGS: Readonly<Record<Feature, string>> = {
  connections: "Ignoring connection limits: the kernel lacks nft_connlimit or nft_reject",
  packets: "Ignoring packet rate limits: the kernel lacks nft_limit",
  log: "Ignoring Log rules: the kernel lacks nft_log",
  dscp: "Ignoring DSCP marks: the kernel refuses to modify packets. Run the agent outside a user namespace.",
};

const CONTROLS: readonly (readonly [feature: Feature, name: string])[] = (["ingress", "egress"] as const).flatMap(
  (direction) =>
    [
      ["connections", `${direction}MaxConnections`],
      ["packets", `${direction}PacketRate`],
    ] as const,
);

/**
 * Strips features that the kernel does not support from endpoint and policy messages. Otherwise one such object would
 * make the kernel reject the whole ruleset. Stripping never allows traffic that policy denies. Each feature is probed
 * on first use, and a missing feature is logged once.
 */
export class KernelSupport {
  readonly #nft: NftConnection;
  readonly #log: Log;
  readonly #probeResults = new Map<Feature, boolean>();

  constructor(nft: NftConnection, log: Log) {
    this.#nft = nft;
    this.#log = log;
  }

  /** Returns the message without unsupported features, or the same object if the kernel supports all of them. */
  stripUnsupported(message: ToDataplane): ToDataplane {
    switch (message.msg) {
      case "WorkloadEndpointUpdate": {
        let endpoint = this.#withSupportedDscp(message.endpoint);
        const controls = this.#supportedControls(endpoint.qos_controls);
        if (controls !== undefined && controls !== endpoint.qos_controls)
          endpoint = { ...endpoint, qos_controls: controls };
        return endpoint === message.endpoint ? message : { ...message, endpoint };
      }
      case "HostEndpointUpdate": {
        const endpoint = this.#withSupportedDscp(message.endpoint);
        return endpoint === message.endpoint ? message : { ...message, endpoint };
      }
      case "ActivePolicyUpdate": {
        const policy = this.#withSupportedLog(message.policy);
        return policy === message.policy ? message : { ...message, policy };
      }
      case "ActiveProfileUpdate": {
        const profile = this.#withSupportedLog(message.profile);
        return profile === message.profile ? message : { ...message, profile };
      }
      default:
        return message;
    }
  }

  #withSupportedDscp<T extends Pick<DataplaneWorkloadEndpoint, "qos_policies">>(endpoint: T): T {
    return (endpoint.qos_policies?.length ?? 0) === 0 || this.#supports("dscp")
      ? endpoint
      : { ...endpoint, qos_policies: [] };
  }

  #supportedControls(controls: DataplaneWorkloadEndpoint["qos_controls"]): DataplaneWorkloadEndpoint["qos_controls"] {
    let remaining = controls;
    for (const [feature, name] of CONTROLS)
      if ((controls?.[name] ?? 0) > 0 && !this.#supports(feature)) remaining = { ...remaining, [name]: undefined };
    return remaining;
  }

  /** Replaces Log rules with rules that match nothing. They are not deleted because counters are keyed by rule index. */
  #withSupportedLog<T extends DataplaneProfile>(lists: T): T {
    const { inbound_rules: inbound, outbound_rules: outbound } = lists;
    const isLog = ({ action }: DataplaneRule): boolean => action === "log";
    if (!(inbound.some(isLog) || outbound.some(isLog)) || this.#supports("log")) return lists;
    const disable = (rule: DataplaneRule): DataplaneRule =>
      isLog(rule) ? { action: "log", ...NO_PACKET, rule_id: rule.rule_id } : rule;
    return { ...lists, inbound_rules: inbound.map(disable), outbound_rules: outbound.map(disable) };
  }

  #supports(feature: Feature): boolean {
    const cached = this.#probeResults.get(feature);
    if (cached !== undefined) return cached;
    const isSupported = probeFeature(this.#nft, feature);
    if (isSupported === undefined) return true;
    this.#probeResults.set(feature, isSupported);
    if (!isSupported) this.#log("warn", UNSUPPORTED_WARNINGS[feature]);
    return isSupported;
  }
}

function probeFeature(nft: NftConnection, feature: Feature): boolean | undefined {
  return probe(nft, "ip", (transaction, table) => {
    transaction.addChain(table, "c");
    for (const statements of PROBE_RULES[feature]) transaction.addRule(table, "c", { statements });
  });
}

/** Returns the configuration without `packetLog` if the kernel would reject the rules that it adds. */
export function withSupportedPacketLog(config: DataplaneConfig, nft: NftConnection): DataplaneConfig {
  if (!config.packetLog) return config;
  const isSupported = probe(nft, "ip", (transaction, table) => {
    const rules = flowLogRules([], { verdict: "deny", direction: "ingress", tier: "", policy: "", rule: "" }, config);
    transaction.addChain(table, "c");
    for (const rule of rules) transaction.addRule(table, "c", rule);
  });
  return { ...config, packetLog: isSupported !== false };
}

/** Returns the warning of each optional feature that the kernel does not demonstrably support. */
export function unsupportedFeatures(nft: NftConnection): string[] {
  const features = Object.keys(PROBE_RULES) as Feature[];
  return features.filter((feature) => !probeFeature(nft, feature)).map((feature) => UNSUPPORTED_WARNINGS[feature]);
}
