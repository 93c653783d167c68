import type { NftConnection, Statement } from "@bulrush/nftables";
import type { DataplaneRule, DataplaneWorkloadEndpoint, ToDataplane } from "@bulrush/proto";
import type { Log } from "../../api/handle.ts";
import { probe } from "../../kernel/nftables/probe.ts";
import { AMBIENT_SET } from "./render/ambient-dscp.ts";
import { equals, meta } from "./render/statements.ts";

/** Matches nothing, because no IPv4 packet comes from an IPv6 network. */
const NO_PACKET: Pick<DataplaneRule, "ip_version" | "src_net"> = { ip_version: 4, src_net: ["::/128"] };

/** What anybody who may write a workload or a policy can ask for, and not every kernel has. */
type Ability = "connections" | "packets" | "log" | "dscp";

/** A rule for each part of the kernel that it needs. */
const NEEDS: Readonly<Record<Ability, readonly (readonly Statement[])[]>> = {
  connections: [
    [{ kind: "connlimit", count: 1, over: true }],
    [equals(meta("l4proto"), "tcp"), { kind: "reject", with: "tcp-reset" }],
  ],
  packets: [[{ kind: "limit", rate: 1, unit: "second", burst: 5, over: true }]],
  log: [[{ kind: "log", prefix: "probe", level: "info" }]],
  dscp: [[{ kind: "set-dscp", family: 4, dscp: 1 }]],
};

const MISSING: Readonly<Record<Ability, string>> = {
  connections: "Bounds of connections do not hold: this kernel has none (nft_connlimit, nft_reject)",
  packets: "Packet rates do not hold: this kernel has none (nft_limit)",
  log: "Rules that log do nothing: this kernel cannot (nft_log)",
  dscp: "Ignoring DSCP marks: the kernel refuses to modify packets. Run the agent outside a user namespace.",
};

const CONTROLS: readonly (readonly [ability: Ability, name: string])[] = (["ingress", "egress"] as const).flatMap(
  (direction) =>
    [
      ["connections", `${direction}MaxConnections`],
      ["packets", `${direction}PacketRate`],
    ] as const,
);

/**
 * Takes out of messages what this kernel does not have, where it is asked for by whoever writes workloads and policies: the
 * kernel would refuse the rules of all others with it. None of it lets anything through that policy denies. The kernel is
 * asked when the first message wants it, and a missing feature is logged.
 */
export class KernelSupport {
  readonly #nft: NftConnection;
  readonly #log: Log;
  readonly #known = new Map<Ability, boolean>();

  constructor(nft: NftConnection, log: Log) {
    this.#nft = nft;
    this.#log = log;
  }

  /** The same message, where the kernel has all that it asks for. */
  supported(message: ToDataplane): ToDataplane {
    switch (message.msg) {
      case "WorkloadEndpointUpdate": {
        let endpoint = this.#withSupportedDscp(message.endpoint);
        const controls = this.#controls(endpoint.qos_controls);
        if (controls !== undefined && controls !== endpoint.qos_controls)
          endpoint = { ...endpoint, qos_controls: controls };
        return endpoint === message.endpoint ? message : { ...message, endpoint };
      }
      case "HostEndpointUpdate": {
        const endpoint = this.#withSupportedDscp(message.endpoint);
        return endpoint === message.endpoint ? message : { ...message, endpoint };
      }
      case "IPSetUpdate":
      case "IPSetDeltaUpdate":
        // The presence of this set enables the rule that marks ambient mesh connections.
        return message.id === AMBIENT_SET && !this.#has("dscp") ? { msg: "IPSetRemove", id: AMBIENT_SET } : message;
      case "ActivePolicyUpdate": {
        const { inbound_rules, outbound_rules } = message.policy;
        if (!this.#lacksLog(inbound_rules, outbound_rules)) return message;
        return { ...message, policy: { ...message.policy, ...silent(inbound_rules, outbound_rules) } };
      }
      case "ActiveProfileUpdate": {
        const { inbound_rules, outbound_rules } = message.profile;
        if (!this.#lacksLog(inbound_rules, outbound_rules)) return message;
        return { ...message, profile: silent(inbound_rules, outbound_rules) };
      }
      default:
        return message;
    }
  }

  #withSupportedDscp<T extends Pick<DataplaneWorkloadEndpoint, "qos_policies">>(endpoint: T): T {
    return (endpoint.qos_policies?.length ?? 0) === 0 || this.#has("dscp")
      ? endpoint
      : { ...endpoint, qos_policies: [] };
  }

  #controls(controls: DataplaneWorkloadEndpoint["qos_controls"]): DataplaneWorkloadEndpoint["qos_controls"] {
    let left = controls;
    for (const [ability, name] of CONTROLS)
      if ((controls?.[name] ?? 0) > 0 && !this.#has(ability)) left = { ...left, [name]: undefined };
    return left;
  }

  #lacksLog(...lists: readonly (readonly DataplaneRule[])[]): boolean {
    return lists.some((rules) => rules.some(({ action }) => action === "log")) && !this.#has("log");
  }

  #has(ability: Ability): boolean {
    const known = this.#known.get(ability);
    if (known !== undefined) return known;
    const has = probe(this.#nft, "ip", (transaction, table) => {
      transaction.addChain(table, "c");
      for (const statements of NEEDS[ability]) transaction.addRule(table, "c", { statements });
    });
    if (has === undefined) return true;
    this.#known.set(ability, has);
    if (!has) this.#log("warn", MISSING[ability]);
    return has;
  }
}

/** Rules keep their places: their counters are found by them. */
function silent(
  inbound: readonly DataplaneRule[],
  outbound: readonly DataplaneRule[],
): { readonly inbound_rules: readonly DataplaneRule[]; readonly outbound_rules: readonly DataplaneRule[] } {
  const mute = (rule: DataplaneRule): DataplaneRule =>
    rule.action === "log" ? { action: "log", ...NO_PACKET, rule_id: rule.rule_id } : rule;
  return { inbound_rules: inbound.map(mute), outbound_rules: outbound.map(mute) };
}
