import { isDeepStrictEqual } from "node:util";
import { messageOf, pushAll } from "@bulrush/base";
import {
  type Address,
  addressBytes,
  type Cidr,
  CidrTrie,
  type Family,
  formatAddress,
  parseAddress,
  parseCidr,
} from "@bulrush/ip";
import type { Route } from "@bulrush/netlink";
import {
  findDrop,
  type FirewallReader,
  type FirewallChain,
  type FirewallChainRef,
  type Probe,
} from "@bulrush/nftables";
import type { RouteUpdate, ToDataplane } from "@bulrush/proto";
import type { ProtectionProblem } from "../../api/protection.ts";
import { BackgroundScan, type Scan, visitInSteps } from "../../core/background-scan.ts";
import type { ApplyContext, Host, Reconciler } from "../../core/reconciler.ts";
import { repeat } from "../../core/repeat.ts";
import { forwardingProblem, vxlanProblem } from "./forwarding-problem.ts";
import { type PodProbe, podProbes } from "./pod-probes.ts";

/** Interval between host firewall checks. Polling is needed because iptables-legacy has no change notifications. */
const POLL_MS = 2000;
/** How long a new drop must last before it is reported. firewalld and ufw drop new connections while they reload. */
const RELOAD_GRACE_MS = 15_000;
/**
 * Maximum age of the cached sample pod connections that are evaluated against the host firewall. They must expire
 * because there is no notification when another CNI plugin changes routes.
 */
const PROBES_MAX_AGE_MS = 30_000;
/**
 * After a change of pods or interfaces, the probes are built again once they are this old for each probe. Building them
 * visits every pod, so a large node does that less often.
 */
const AGE_PER_PROBE_MS = 50;
/**
 * Limits how often all nftables chains are listed. The pause after a listing is the listing's duration multiplied by
 * `factor`, up to `maxMs`.
 */
const LISTING_PAUSE = { factor: 50, maxMs: 60_000 } as const;
/**
 * Number of consecutive failures to read the host firewall before a warning is logged. A single failure is normal while
 * another program replaces its rules.
 */
const FAILURES_BEFORE_WARNING = 5;

/** Tables that are not checked: Bulrush's own, and kube-proxy's, which is large and drops only Service traffic. */
export const SKIPPED_TABLES = /^(kube-proxy|calico|calico-.*)$/;
export const SKIPPED_CHAINS: ReadonlySet<string> = new Set([
  "KUBE-SERVICES",
  "KUBE-EXTERNAL-SERVICES",
  "KUBE-PROXY-FIREWALL",
]);
const HOOKS = ["forward", "input"] as const;
/** The iptables filter chains. They are read by name, so checking them never waits for a full chain listing. */
const IPTABLES_CHAINS: readonly FirewallChainRef[] = (["ip", "ip6"] as const).flatMap((family) =>
  HOOKS.map((hook) => ({ family, table: "filter", hook, name: hook.toUpperCase() })),
);

/**
 * Finds chains of other programs that drop forwarded pod traffic or incoming VXLAN packets. An accept in our tables
 * cannot override such a drop.
 */
export class ForwardingCheck implements Reconciler {
  readonly #host: Host;
  readonly #scan: BackgroundScan;
  readonly #listingScan: BackgroundScan;
  /** Pod CIDRs of other nodes, by node name or route destination. */
  readonly #remote = new Map<string, readonly string[]>();
  /** The address of the node that each remote route leads to through VXLAN, by route destination. */
  readonly #vxlanPeers = new Map<string, string>();
  /** This node's IPv4 and IPv6 addresses. */
  #nodeAddresses: readonly string[] = [];
  #probes: readonly PodProbe[] = [];
  #vxlanProbes: readonly Probe[] = [];
  #probesBuiltAtMs = -Infinity;
  #probesExpireMs = -Infinity;
  #listing = { generation: Number.NaN, nextMs: -Infinity, chains: IPTABLES_CHAINS };
  /** The nftables generation that `#nftProblems` was computed for; undefined after the probes or chains change. */
  #generation: number | undefined;
  /** The number of the agent's own transactions when the last listing began. */
  #listedAfterTransactions = 0;
  #nftProblems: readonly ProtectionProblem[] = [];
  #problems: readonly ProtectionProblem[] = [];
  /** The monotonic time from which each dropping chain is reported, by subject. Undefined until pods were checked. */
  #dueMs: ReadonlyMap<string, number> | undefined;
  #failures = 0;
  /** True after the first apply. Before that, the pods have no routes to probe. */
  #applied = false;

  constructor(host: Host) {
    this.#host = host;
    this.#scan = new BackgroundScan(host);
    this.#listingScan = new BackgroundScan(host);
    for (const changes of [host.endpoints.onInterfaceChange, host.interfaces.onChange])
      changes.add(() => {
        const dueMs = this.#probesBuiltAtMs + AGE_PER_PROBE_MS * this.#probes.length;
        this.#probesExpireMs = Math.min(this.#probesExpireMs, dueMs);
      });
  }

  onUpdate(message: ToDataplane): void {
    if (message.msg === "RouteUpdate" && isVxlanRoute(message)) {
      if (this.#vxlanPeers.size === 0) this.#probesExpireMs = -Infinity;
      this.#vxlanPeers.set(message.dst, message.dst_node_ip);
    } else if (message.msg === "RouteUpdate" || message.msg === "RouteRemove") this.#vxlanPeers.delete(message.dst);
    else if (message.msg === "HostMetadataUpdate" && message.hostname === this.#host.config.FelixHostname)
      this.#nodeAddresses = [message.ipv4_addr, message.ipv6_addr];

    if (message.msg === "RouteUpdate" && message.types.includes("REMOTE_WORKLOAD") && !message.local_workload)
      this.#remote.set(message.dst, [message.dst]);
    else if (message.msg === "RouteUpdate" || message.msg === "RouteRemove") this.#remote.delete(message.dst);
    else if (message.msg === "HostMetadataRemove") this.#remote.delete(message.hostname);
    else if (message.msg === "HostMetadataUpdate" && message.hostname !== this.#host.config.FelixHostname)
      this.#remote.set(message.hostname, message.pod_cidrs ?? []);
  }

  /** A transaction without effect leaves the generation as it is, and could thereby hide another program's. */
  queueResync(): void {
    if (this.#listedAfterTransactions !== this.#host.counters.nftTransactions) this.#listing.generation = Number.NaN;
  }

  start(): void {
    const { clock, requestApply, signal } = this.#host;
    const poll = (): void => {
      if (this.#poll()) requestApply();
    };
    repeat(clock, signal, () => POLL_MS, poll);
  }

  /**
   * Reports the host firewall problems found by the last poll. If that poll had no pods to check, polls again first, so
   * that the node's first pods are checked without delay.
   */
  apply({ protection }: ApplyContext): void {
    this.#applied = true;
    if (this.#probes.length === 0) this.#poll();
    protection.problems = this.#problems;
  }

  /**
   * Checks whether the host firewall drops pod traffic, and returns true if the result changed. Keeps the previous
   * result if the firewall cannot be read.
   */
  #poll(): boolean {
    const { firewall } = this.#host.kernel;
    if (firewall === undefined || !this.#applied) return false;
    const before = this.#problems;
    try {
      this.#refreshProbes();
      const hasPods = this.#probes.length > 0;
      const found = hasPods ? [...this.#checkNftables(firewall), ...this.#check(firewall.readLegacy(HOOKS))] : [];
      if (hasPods || this.#dueMs !== undefined) this.#problems = this.#lasting(found);
      this.#failures = 0;
    } catch (error) {
      if (++this.#failures === FAILURES_BEFORE_WARNING)
        this.#host.log("warn", "Failed to check whether the host firewall drops pod traffic", {
          error: messageOf(error),
        });
    }
    return !isDeepStrictEqual(before, this.#problems);
  }

  /** Leaves out the drops that may be part of a reload. The first check has no delay, so a blocked node starts unready. */
  #lasting(found: readonly ProtectionProblem[]): ProtectionProblem[] {
    const nowMs = this.#host.clock.monotonicMs();
    const before = this.#dueMs;
    const dueOf = (subject: string): number => (before ? (before.get(subject) ?? nowMs + RELOAD_GRACE_MS) : nowMs);
    this.#dueMs = new Map(found.map(({ subject }) => [subject, dueOf(subject)]));
    return found.filter(({ subject }) => dueOf(subject) <= nowMs);
  }

  #refreshProbes(): void {
    const isDue = (): boolean => this.#host.clock.monotonicMs() >= this.#probesExpireMs;
    const discard = (): void => {
      this.#probes = [];
      this.#probesExpireMs = -Infinity;
    };
    // The previous probes serve until the new ones are ready. Without any, the check cannot wait.
    if (isDue() && this.#probes.length > 0) this.#scan.start(this.#buildProbes(), discard);
    if (!isDue() || this.#probes.length > 0) return;
    try {
      Array.from(this.#buildProbes());
    } catch (error) {
      discard();
      throw error;
    }
  }

  *#buildProbes(): Scan {
    const { clock, endpoints, interfaces, kernel } = this.#host;
    this.#probesBuiltAtMs = clock.monotonicMs();
    this.#probesExpireMs = this.#probesBuiltAtMs + PROBES_MAX_AGE_MS;
    const probes: PodProbe[] = [];
    for (const family of [4, 6] as const) {
      const local = [...endpoints.all()].flatMap(
        ({ endpoint }) => parseCidr(endpoint[`ipv${family}_nets`][0] ?? "") ?? [],
      );
      if (local.length === 0) continue;
      const remote = this.#anyRemote(family);
      const ends = new CidrTrie<true>();
      for (const end of remote === undefined ? local : [...local, remote]) ends.set(end, true);
      const routes: Route[] = [];
      yield* visitInSteps(kernel.routes.routesInParts(family), (route) => {
        const destination = parseCidr(route.destination);
        if (destination === undefined) return;
        if (ends.lookup(destination) !== undefined || ends.descendants(destination).next().done !== true)
          routes.push(route);
      });
      pushAll(probes, podProbes({ family, local, remote, routes, interfaces }));
    }
    this.#probes = probes;
    const families = new Set(probes.map(({ family }) => family));
    this.#vxlanProbes = [...families].flatMap((family) => this.#vxlanProbe(family) ?? []);
    this.#generation = undefined;
    return true;
  }

  /** Returns a VXLAN packet from a node that reaches this node's pods through the tunnel, if there is such a node. */
  #vxlanProbe(family: Family): Probe | undefined {
    const { config, interfaces } = this.#host;
    const find = (texts: Iterable<string>): Address | undefined =>
      Iterator.from(texts)
        .map((text) => parseAddress(text.split("/")[0] ?? ""))
        .find((address) => address?.family === family);
    const peer = find(this.#vxlanPeers.values());
    const local = find(this.#nodeAddresses);
    const device =
      local && Iterator.from(interfaces.all()).find(({ addresses }) => addresses.has(formatAddress(local)));
    if (peer === undefined || local === undefined || device === undefined || config.RouteSyncDisabled) return undefined;
    const to = { address: addressBytes(local), device: { name: "", index: 0 } };
    return { family, udpPort: config.VXLANPort, from: { address: addressBytes(peer), device }, to };
  }

  #anyRemote(family: Family): Cidr | undefined {
    for (const cidrs of this.#remote.values()) {
      const found = cidrs.map((text) => parseCidr(text)).find((cidr) => cidr?.family === family);
      if (found !== undefined) return found;
    }
    return undefined;
  }

  #checkNftables(firewall: FirewallReader): readonly ProtectionProblem[] {
    // The agent's own transactions change no other program's chains.
    const generation = this.#host.kernel.nft.generation() - this.#host.counters.nftTransactions;
    this.#refreshListing(firewall, generation);
    if (generation !== this.#generation)
      this.#nftProblems = this.#check(this.#listing.chains.flatMap((chain) => firewall.read(chain) ?? []));
    this.#generation = generation;
    return this.#nftProblems;
  }

  #refreshListing(firewall: FirewallReader, generation: number): void {
    if (generation === this.#listing.generation || this.#host.clock.monotonicMs() < this.#listing.nextMs) return;
    // After a failure, the previous listing serves until a later poll repeats it.
    this.#listingScan.start(this.#listChains(firewall, generation), () => {});
  }

  *#listChains(firewall: FirewallReader, generation: number): Scan {
    const { clock } = this.#host;
    const startMs = clock.monotonicMs();
    this.#listedAfterTransactions = this.#host.counters.nftTransactions;
    try {
      const chains = [...IPTABLES_CHAINS];
      const isNew = (chain: FirewallChainRef): boolean => !chains.some((known) => isDeepStrictEqual(known, chain));
      yield* visitInSteps(firewall.listInParts(HOOKS), (chain) => {
        if (!SKIPPED_TABLES.test(chain.table) && isNew(chain)) chains.push(chain);
      });
      const missed = this.#listing.chains.filter((chain) => isNew(chain) && firewall.read(chain) !== undefined);
      this.#listing.chains = [...chains, ...missed];
      this.#listing.generation = generation;
      this.#generation = undefined;
      return true;
    } finally {
      const endMs = clock.monotonicMs();
      this.#listing.nextMs = endMs + Math.min(LISTING_PAUSE.maxMs, LISTING_PAUSE.factor * (endMs - startMs));
    }
  }

  #check(chains: readonly FirewallChain[]): ProtectionProblem[] {
    return chains.flatMap((chain) => {
      if (chain.hook === "input") {
        const drop = findDrop(chain, this.#vxlanProbes, SKIPPED_CHAINS);
        return drop === undefined ? [] : [vxlanProblem(chain, drop)];
      }
      const drop = findDrop(chain, this.#probes, SKIPPED_CHAINS);
      return drop === undefined ? [] : [forwardingProblem(chain, drop, this.#host.config.InterfacePrefix)];
    });
  }
}

function isVxlanRoute({ ip_pool_type, same_subnet, types }: RouteUpdate): boolean {
  return ip_pool_type === "VXLAN" && !same_subnet && types.includes("REMOTE_WORKLOAD");
}
