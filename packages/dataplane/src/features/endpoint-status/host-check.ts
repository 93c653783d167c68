import { isDeepStrictEqual } from "node:util";
import { compareStrings, messageOf } from "@bulrush/base";
import { isStaged, policyIdText } from "@bulrush/calc/id-text";
import { CONTROL_PLANE_PORTS, type FailsafePort } from "@bulrush/config";
import type { DataplaneHostEndpoint, TierInfo, ToDataplane } from "@bulrush/proto";
import type { PodNotice, ProtectionProblem } from "../../api/protection.ts";
import type { HostRole } from "../../core/host-role.ts";
import type { ApplyContext, Host, Reconciler } from "../../core/reconciler.ts";
import { repeat } from "../../core/repeat.ts";
import { isWorkloadInterface } from "../../kernel/interface-names.ts";
import { enabledFamilies } from "../../kernel/kernel-support.ts";
import { transmits } from "../../kernel/uplinks.ts";
import type { BootGuard } from "../policy/boot-guard.ts";
import { interfacesOf, withExpectedAddress } from "../policy/managers/host-endpoint-match.ts";
import type { HostEndpointsManager } from "../policy/managers/host-endpoints-manager.ts";
import { decidesEveryPacket } from "../policy/unconditional-rule.ts";
import { FORWARDING } from "../sysctls/host-sysctls.ts";
import { findBypass } from "./bypassed-interface.ts";

/** Interval between reads of the forwarding sysctls, which a container engine sets when it starts. */
const POLL_MS = 2000;
/** Interfaces that a message suggests. The rest are left out. */
const MAX_NAMED_INTERFACES = 8;

/**
 * Reports the host traffic that policy is meant to cover but does not.
 *
 *     UnmatchedHostEndpoint   any host     a HostEndpoint's interface or addresses do not exist, or the IP hooks
 *                                          see its traffic on another interface
 *                             standalone   another HostEndpoint has taken its interface
 *     UnprotectedHost         standalone   no HostEndpoint names the host
 *     UnprotectedForwarding   standalone   the kernel forwards, and no policy decides on all forwarded packets
 *     NodeFailsafePorts       standalone   the settings keep a Kubernetes node's failsafe ports open (a notice)
 *
 * A standalone host that carries workloads is treated as a node: it needs no HostEndpoint, and forwards by design.
 * The forwarding check reads the sysctls instead of other programs' DNAT rules, so it holds for every container engine
 * and firewall backend, and before the first port is published.
 */
export class HostCheck implements Reconciler {
  readonly #host: Host;
  readonly #role: HostRole;
  readonly #bootGuard: BootGuard;
  readonly #hostEndpoints: HostEndpointsManager;
  /** The policies that allow or deny every inbound packet that reaches their last rule. */
  readonly #decisive = new Set<string>();
  /** The enabled forwarding sysctls, as of the last apply. */
  #forwarding: readonly string[] = [];

  constructor(host: Host, role: HostRole, hostEndpoints: HostEndpointsManager, bootGuard: BootGuard) {
    this.#bootGuard = bootGuard;
    this.#host = host;
    this.#role = role;
    this.#hostEndpoints = hostEndpoints;
  }

  start(): void {
    const { clock, config, requestApply, signal } = this.#host;
    const poll = (): void => {
      if (!isDeepStrictEqual(this.#readForwarding(), this.#forwarding)) requestApply();
    };
    if (config.Standalone) repeat(clock, signal, () => POLL_MS, poll);
  }

  onUpdate(message: ToDataplane): void {
    if (!this.#host.config.Standalone) return;
    if (message.msg === "ActivePolicyUpdate" && message.policy.inbound_rules.some(decidesEveryPacket))
      this.#decisive.add(policyIdText(message.id));
    else if (message.msg === "ActivePolicyUpdate" || message.msg === "ActivePolicyRemove")
      this.#decisive.delete(policyIdText(message.id));
  }

  apply({ notices, protection }: ApplyContext): void {
    const { config } = this.#host;
    const { endpoints } = this.#hostEndpoints;
    this.#forwarding = this.#readForwarding();
    // Only a configured datastore proves that this is no idle node: Typha's address alone could be a cluster's.
    const needsEndpoint = this.#isPlainHost && config.DatastoreType !== "";
    protection.problems =
      endpoints.size === 0 && needsEndpoint
        ? [this.#unprotectedHost()]
        : [...endpoints].flatMap(([id, endpoint]) => this.#checkEndpoint(id, endpoint) ?? []);
    const hasNodePorts = [config.FailsafeInboundHostPorts, config.FailsafeOutboundHostPorts].some(opensControlPlane);
    if (config.Standalone && hasNodePorts) notices.push(nodeFailsafePorts(config.FelixHostname));
  }

  get #isPlainHost(): boolean {
    return this.#host.config.Standalone && !this.#role.carriesWorkloads;
  }

  #readForwarding(): readonly string[] {
    const { config, kernel, log } = this.#host;
    if (!this.#isPlainHost) return [];
    try {
      const paths = enabledFamilies(config).map((family) => FORWARDING[family]);
      return paths.filter((path) => (kernel.sysctls.read(path) ?? "0") !== "0");
    } catch (error) {
      log("debug", "Failed to read the forwarding sysctls", { error: messageOf(error) });
      return this.#forwarding;
    }
  }

  #unprotectedHost(): ProtectionProblem {
    const subject = this.#host.config.FelixHostname;
    const { previousHostname } = this.#bootGuard;
    const effect =
      previousHostname === undefined
        ? "all its traffic is allowed"
        : `the interfaces that it protected as ${previousHostname} pass only the failsafe ports`;
    return {
      kind: "UnprotectedHost",
      subject,
      message: `No HostEndpoint names host ${subject}, so ${effect}`,
      remedy: `Add a HostEndpoint with spec.node: ${subject} and one of the interfaces ${this.#interfaceNames()}`,
    };
  }

  #checkEndpoint(id: string, endpoint: DataplaneHostEndpoint): ProtectionProblem | undefined {
    const { interfaces } = this.#host;
    const { byInterface, wildcard } = this.#hostEndpoints.match;
    const isWildcard = endpoint.name === "*";
    // An endpoint keeps its interface while its addresses are missing.
    const held = [...byInterface].flatMap(([name, owner]) => (owner === id ? name : []));
    const names = [...new Set([...interfacesOf(endpoint, [...interfaces.all()]), ...held])].filter(
      (name) => isWildcard || interfaces.get(name),
    );
    const unmatched = (cause: string, remedy: string): ProtectionProblem => {
      const message = `The policy of HostEndpoint ${id} is not enforced, because ${cause}`;
      return { kind: "UnmatchedHostEndpoint", subject: id, message, remedy };
    };
    const chooseInterface = (): string =>
      `Set its spec.interfaceName to one of this host's interfaces: ${this.#interfaceNames()}`;
    if (names.length === 0) {
      const addresses = [...endpoint.expected_ipv4_addrs, ...endpoint.expected_ipv6_addrs].join(" or ");
      const isOnLoopback = withExpectedAddress(endpoint, [...interfaces.all()]).length > 0;
      return unmatched(
        endpoint.name === ""
          ? `no interface has the address ${addresses}${isOnLoopback ? ", except loopback" : ""}`
          : `interface ${endpoint.name} does not exist`,
        chooseInterface(),
      );
    }
    const links = names.flatMap((name) => interfaces.get(name) ?? []);
    const bypasses = links.flatMap((link) => findBypass(endpoint, link, interfaces) ?? []);
    const bypass = bypasses.length === links.length ? bypasses[0] : undefined;
    if (bypass?.seenOn !== undefined)
      return unmatched(bypass.cause, `Set its spec.interfaceName to ${bypass.seenOn}, which has that traffic`);
    if (bypass !== undefined) return unmatched(bypass.cause, chooseInterface());
    if (!this.#isPlainHost) return undefined;
    const owners = names.map((name) => (isWildcard ? wildcard : byInterface.get(name)));
    if (!owners.includes(id))
      return unmatched(
        `HostEndpoint ${owners[0]} also has interface ${names[0]}`,
        "Delete one of the two HostEndpoints",
      );
    if (this.#forwarding.length === 0 || this.#coversForwarding(endpoint)) return undefined;
    const sysctls = this.#forwarding.map((path) => path.replaceAll("/", ".")).join(" and ");
    return {
      kind: "UnprotectedForwarding",
      subject: id,
      message: `Forwarding is on (${sysctls}), and the policy of HostEndpoint ${id} does not cover forwarded traffic, so ports published by Docker and the networks behind this host are open to ${isWildcard ? "every interface" : names.join(", ")}`,
      remedy:
        "Set preDNAT: true and applyOnForward: true in the ingress policy and end it with the rule { action: Deny }, or turn forwarding off",
    };
  }

  /** Pre-DNAT tiers have no default action, so they cover all packets only through an unconditional rule. */
  #coversForwarding({ forward_tiers, pre_dnat_tiers }: DataplaneHostEndpoint): boolean {
    const enforced = (tier: TierInfo) => tier.ingress_policies.filter((id) => !isStaged(id));
    return (
      forward_tiers.some((tier) => tier.default_action !== "Pass" && enforced(tier).length > 0) ||
      [...pre_dnat_tiers, ...forward_tiers].flatMap(enforced).some((id) => this.#decisive.has(policyIdText(id)))
    );
  }

  /** Lists the host's own interfaces, those with an address first. */
  #interfaceNames(): string {
    const { config, interfaces } = this.#host;
    const names = [...interfaces.all()]
      .filter(
        (link) =>
          link.master === undefined && transmits(link) && !isWorkloadInterface(link.name, config.InterfacePrefix),
      )
      .sort((a, b) => Number(b.addresses.size > 0) - Number(a.addresses.size > 0) || compareStrings(a.name, b.name))
      .map(({ name }) => name);
    return [...names.slice(0, MAX_NAMED_INTERFACES), '"*" for all'].join(", ");
  }
}

function opensControlPlane(list: readonly FailsafePort[]): boolean {
  return CONTROL_PLANE_PORTS.every((number) => list.some(({ net, port }) => port === number && net === undefined));
}

function nodeFailsafePorts(hostname: string): PodNotice {
  return {
    kind: "NodeFailsafePorts",
    subject: hostname,
    message: `Host ${hostname} has the failsafe ports of a Kubernetes node, so its policy does not apply to TCP ports ${CONTROL_PLANE_PORTS.join(", ")}`,
    remedy:
      "Allow the ports that it needs with policy rules. Then remove FELIX_FAILSAFEINBOUNDHOSTPORTS and FELIX_FAILSAFEOUTBOUNDHOSTPORTS from /etc/bulrush/agent.env, and restart the agent",
  };
}
