import type { DataplaneEvents } from "../api/handle.ts";
import { HostRole } from "../core/host-role.ts";
import type { Host, Reconciler } from "../core/reconciler.ts";
import { ReleasedAddresses } from "../features/address-reuse/released-addresses.ts";
import { DomainNames } from "../features/domain-names/domain-names.ts";
import { EndpointStatuses } from "../features/endpoint-status/endpoint-statuses.ts";
import { HostCheck } from "../features/endpoint-status/host-check.ts";
import { EnforcedPolicy } from "../features/flow-evaluation/enforced-policy.ts";
import { FlowLog } from "../features/flow-log/flow-log.ts";
import { IptablesTakeover } from "../features/iptables/iptables-takeover.ts";
import { ChecksumOffload } from "../features/overlay/checksum-offload.ts";
import { ClusterRoutes } from "../features/overlay/cluster-routes.ts";
import { IpipDevice } from "../features/overlay/ipip-device.ts";
import { MtuFile } from "../features/overlay/mtu-file.ts";
import { TunnelCheck } from "../features/overlay/tunnel-check.ts";
import { TunnelInterfaces } from "../features/overlay/tunnel-interfaces.ts";
import { Underlay } from "../features/overlay/underlay.ts";
import { VxlanTunnel } from "../features/overlay/vxlan-tunnel.ts";
import { PacketHold } from "../features/pod-discovery/packet-hold.ts";
import { type DiscoveryInputs, PodAttachments } from "../features/pod-discovery/pod-attachments.ts";
import { BOOT_TABLE, BootGuard } from "../features/policy/boot-guard.ts";
import { DropWatch } from "../features/policy/drop-watch.ts";
import { KernelCheck } from "../features/policy/kernel-check.ts";
import { MarkCheck } from "../features/policy/mark-check.ts";
import { PolicyReconciler } from "../features/policy/policy-reconciler.ts";
import { dropChain } from "../features/policy/render/named-drop.ts";
import { STARTUP_TABLE, TemporaryRulesRemoval } from "../features/policy/startup-block.ts";
import { TunnelDiscovery } from "../features/policy/tunnel-discovery.ts";
import { ForwardingCheck } from "../features/protection/forwarding-check.ts";
import { BandwidthManager } from "../features/qos/bandwidth-manager.ts";
import { BlocklistHandover } from "../features/revocation/blocklist-handover.ts";
import { type InputStatus, Revocation } from "../features/revocation/revocation.ts";
import { PodRoutes } from "../features/routes/pod-routes.ts";
import { RoutesManager } from "../features/routes/routes-manager.ts";
import { HostSysctls } from "../features/sysctls/host-sysctls.ts";
import { InterfaceSysctls } from "../features/sysctls/interface-sysctls.ts";
import { WireguardDeviceManager } from "../features/wireguard/wireguard-device.ts";
import { enabledFamilies, type KernelSupport } from "../kernel/kernel-support.ts";

/** Selects the refresh interval after which a reconciler's `refresh` or `queueResync` is called. */
export type RefreshGroup = "nftables" | "routes" | "interfaces";

/** One entry in the ordered list of reconcilers. */
export interface Step {
  /** Identifies the reconciler in logs and drift reports. */
  readonly name: string;
  readonly reconciler: Reconciler;
  /** The periodic refresh that resyncs this reconciler. Defaults to "routes". */
  readonly refresh?: RefreshGroup;
  /** Set if the reconciler depends on IP set members, released addresses or the timers of starting pods. */
  readonly inPartialApply?: true;
}

interface Reconcilers {
  /** All reconcilers, in the order in which they run. */
  readonly steps: readonly Step[];
  readonly pods: Pick<PodAttachments, "awaitsRuntime">;
}

/**
 * Creates all reconcilers. Each one can read the messages, the interfaces and the workload endpoints.
 * The diagram shows all other data that flows between them.
 *
 *     pod-discovery ──pod network──> policy ─┬─ tables <──exceptions──────> revocation
 *       ├──> workload endpoints       ^      ├─ tables, host endpoints ────> host-check
 *       └──> packet-hold ──table──────┤      ├─ tables <──DNS queue, sets─> domain-names
 *     tunnel-discovery ──devices──────┘      ├─ features in use ───────────> kernel-check
 *                                            └─ host endpoints ───┐
 *                                                                 v
 *     vxlan ──peers──> cluster-routes ──────> routes ──> endpoint-status <── interface-sysctls
 *     pod-discovery, routes ──stale addresses──> released-addresses
 *     underlay ──MTUs──> cluster-routes, vxlan, ipip, wireguard, mtu-file, tunnel-check
 *     enforced-policy ──> revocation, released-addresses, flow-log <──resolutions── domain-names
 *     packet-hold ──dropped packets──> flow-log ──samples──> drop-watch
 *     host-role ──> host-sysctls, host-check
 *     vxlan, ipip ──devices──> checksum-offload, tunnel-interfaces
 *     vxlan, ipip, wireguard ──device faults──> tunnel-check
 */
export function createReconcilers(
  host: Host,
  support: KernelSupport,
  discovery: DiscoveryInputs,
  events: DataplaneEvents,
  inputs: InputStatus & { readonly replacedByStaged: () => ReadonlySet<string> },
  detectLinkUp: (name: string) => void,
): Reconcilers {
  const { config, endpoints, interfaces } = host;
  const families = enabledFamilies(config);

  const blocklist = new BlocklistHandover(host);
  const policy = new PolicyReconciler(host, blocklist.tables.values());
  const domainNames = new DomainNames(host, policy);
  const enforced = new EnforcedPolicy(host, policy.managers, (flow, patterns) =>
    domainNames.isResolved(flow, patterns),
  );
  const revocation = new Revocation(host, policy, enforced, blocklist, inputs);
  const released = new ReleasedAddresses(host, enforced);
  const pods = new PodAttachments(host, discovery, policy, released);
  const drops = new DropWatch(host, policy.managers, [
    [{ family: "inet", name: STARTUP_TABLE }, dropChain("startup-block")],
    [{ family: "inet", name: BOOT_TABLE }, dropChain("boot-guard")],
  ]);
  policy.onRendered.add(() => drops.countChanging());
  const onHoldDrop: FlowLog["onDrop"] = (name, packet) => flowLog?.onDrop(name, packet);
  const hold = new PacketHold(host, policy.managers, () => pods.discovery, onHoldDrop);
  const tunnels = new TunnelDiscovery(discovery.listLinks, (devices) =>
    policy.managers.fixed.setTunnelDevices(devices),
  );
  const routes = new RoutesManager(host, released);
  const underlay = new Underlay(config, interfaces);
  const vxlan = new Map(families.map((family) => [family, new VxlanTunnel(family, host, underlay)]));
  const ipip = new IpipDevice(config, interfaces, underlay);
  const wireguard = families.map((family) => new WireguardDeviceManager(family, config, interfaces, underlay));
  const sysctls = new InterfaceSysctls(config, endpoints, interfaces);
  const sockets = config.flowLog ? host.kernel.flowSockets : undefined;
  const flowLog =
    sockets &&
    new FlowLog(host, {
      sockets,
      policy: enforced,
      replyTable: policy.managers.replyTable,
      copiesReplies: () => policy.programmer.programs(policy.managers.replyTable),
      domainNames,
      drops,
      replacedByStaged: inputs.replacedByStaged,
      onFlows: (batch) => events.onFlows?.(batch),
    });
  const { hostEndpoints } = policy.managers;
  const role = new HostRole(config);
  const bootGuard = new BootGuard(host, hostEndpoints);

  const steps: Step[] = [
    { name: "host-role", reconciler: role },
    { name: "enforced-policy", reconciler: enforced },

    // The following reconcilers run before the policy rules change. A reused pod address must first lose its route and
    // conntrack entries, because the new pod's chains accept established flows.
    { name: "pod-discovery", reconciler: pods },
    { name: "packet-hold", reconciler: hold, inPartialApply: true },
    { name: "tunnel-discovery", reconciler: tunnels },
    { name: "underlay", reconciler: underlay },
    { name: "cluster-routes", reconciler: new ClusterRoutes(config, interfaces, underlay, routes.tables, vxlan) },
    { name: "route-release", reconciler: { apply: (context) => routes.release(context) } },
    { name: "address-purge", reconciler: { apply: (context) => released.purge(context) }, inPartialApply: true },
    { name: "domain-names", reconciler: domainNames, inPartialApply: true },
    { name: "flow-log-table", reconciler: { apply: () => flowLog?.updateTable(pods.discovery?.network) } },
    { name: "drop-counts", reconciler: { apply: () => drops.countOthers() } },
    { name: "revocation", reconciler: revocation, inPartialApply: true },

    // The policy reconciler throws if it cannot program the nftables rules, so later reconcilers can assume that the
    // rules are in place.
    { name: "policy", reconciler: policy, refresh: "nftables", inPartialApply: true },
    { name: "drop-watch", reconciler: drops },
    { name: "flow-log", reconciler: flowLog ?? {} },
    { name: "pod-report", reconciler: { apply: (context) => pods.report(context) } },
    {
      name: "domain-names-report",
      reconciler: { apply: (context) => domainNames.afterPolicy(context) },
      inPartialApply: true,
    },
    { name: "startup-block", reconciler: new TemporaryRulesRemoval(STARTUP_TABLE) },
    { name: "boot-guard", reconciler: bootGuard },

    // Forwarding sysctls, routes and devices let traffic in, so they are programmed after the policy rules. Flows are
    // evaluated after that, because the routes identify each flow's interfaces.
    { name: "host-sysctls", reconciler: new HostSysctls(config, role), refresh: "interfaces" },
    ...[...vxlan.values()].map((reconciler) => ({ name: "vxlan", reconciler })),
    { name: "routes", reconciler: routes },
    { name: "pod-routes", reconciler: config.NetworkingEnabled ? new PodRoutes(host) : {} },
    { name: "revocation-report", reconciler: { apply: (context) => revocation.report(context) }, inPartialApply: true },
    { name: "released-addresses", reconciler: released, inPartialApply: true },
    { name: "ipip", reconciler: ipip },
    { name: "tunnel-interfaces", reconciler: new TunnelInterfaces([...vxlan.values(), ipip], detectLinkUp) },
    { name: "checksum-offload", reconciler: new ChecksumOffload(config, [...vxlan.values(), ipip]) },
    { name: "bandwidth", reconciler: new BandwidthManager(endpoints, interfaces, config.InterfacePrefix) },
    ...wireguard.map((reconciler) => ({ name: "wireguard", reconciler })),
    { name: "mtu-file", reconciler: new MtuFile(config, underlay) },
    { name: "interface-sysctls", reconciler: sysctls, refresh: "interfaces" },
    { name: "iptables-takeover", reconciler: new IptablesTakeover(host) },
    { name: "packet-release", reconciler: { apply: () => hold.reinject() }, inPartialApply: true },

    // Health checks and status reports run last, so that they see the result of this apply.
    { name: "forwarding-check", reconciler: new ForwardingCheck(host) },
    { name: "kernel-check", reconciler: new KernelCheck(host, support, policy.managers) },
    { name: "mark-check", reconciler: new MarkCheck(config) },
    { name: "tunnel-check", reconciler: new TunnelCheck(host, underlay, [...vxlan.values(), ipip, ...wireguard]) },
    { name: "host-check", reconciler: new HostCheck(host, role, hostEndpoints, bootGuard) },
    { name: "endpoint-status", reconciler: new EndpointStatuses({ ...host, hostEndpoints, routes, sysctls }) },
  ];
  return { steps, pods };
}
