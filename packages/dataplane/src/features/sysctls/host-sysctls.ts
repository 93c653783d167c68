import { messageOf } from "@bulrush/base";
import type { DriftItem } from "../../api/drift-report.ts";
import type { Log } from "../../api/handle.ts";
import type { DataplaneConfig } from "../../config/dataplane-config.ts";
import type { HostRole } from "../../core/host-role.ts";
import type { ApplyContext, Reconciler } from "../../core/reconciler.ts";
import type { Kernel, Sysctls } from "../../kernel/kernel.ts";
import { sysctlDrift } from "./sysctl-drift.ts";

type Config = Pick<DataplaneConfig, "IPForwarding" | "ipv6Support" | "Standalone">;

/** The sysctls that enable IP forwarding, by IP family. */
export const FORWARDING = { 4: "net/ipv4/ip_forward", 6: "net/ipv6/conf/all/forwarding" } as const;
const ACCOUNTING = "net/netfilter/nf_conntrack_acct";
/** RTPROT_RA: routes learned from a router advertisement. */
const RA_PROTOCOL = 9;
/** IFA_F_PERMANENT, which an autoconfigured address lacks. */
const PERMANENT = 0x80;

/**
 * Sysctls whose absence shows that the kernel lacks a feature, each with the warning text. Bulrush does not run
 * modprobe: the nftables rules autoload the modules, and any feature that is still missing is logged.
 */
const FEATURE_SYSCTLS: readonly (readonly [path: string, consequence: string])[] = [
  [ACCOUNTING, "no connection tracking (nf_conntrack): replies are treated as new connections"],
  [
    "net/netfilter/nf_conntrack_sctp_timeout_established",
    "no SCTP connection tracking (CONFIG_NF_CT_PROTO_SCTP): SCTP ports are not translated and shutdowns are not tracked",
  ],
];

/** Keeps conntrack accounting enabled, and IP forwarding on a host that needs it. It never disables forwarding. */
export class HostSysctls implements Reconciler {
  readonly #config: Config;
  readonly #role: Pick<HostRole, "carriesWorkloads">;
  /** The desired sysctls as of the last apply. */
  #settings: readonly { readonly path: string; readonly value: string }[] = [];
  #carriedWorkloads = false;
  readonly #warned = new Set<string>();
  /** The last error for each sysctl that could not be set, by path. */
  readonly #writeErrors = new Map<string, string>();
  #isResyncDue = true;
  #isFirstApply = true;

  constructor(config: Config, role: Pick<HostRole, "carriesWorkloads">) {
    this.#config = config;
    this.#role = role;
  }

  /** Schedules a check of all host sysctls for the next apply. */
  queueResync(): void {
    this.#isResyncDue = true;
  }

  /**
   * Sets accept_ra=2 on interfaces that have a route or an address from a router advertisement. Must run before IPv6
   * forwarding is enabled, because the kernel then removes such routes and ignores advertisements unless accept_ra is
   * 2, so that the addresses expire.
   */
  #preserveAdvertisedRoutes({ routes, sysctls }: Kernel, log: Log): void {
    try {
      const advertised = [
        ...routes.routes({ family: 6, protocol: RA_PROTOCOL }).flatMap((route) => [route, ...(route.hops ?? [])]),
        ...routes.addresses({ family: 6 }).filter(({ flags = PERMANENT }) => (flags & PERMANENT) === 0),
      ];
      if (advertised.length === 0) return;
      const devices = new Set(advertised.map(({ device }) => device));
      for (const { index, name } of routes.links()) {
        const path = `net/ipv6/conf/${name}/accept_ra`;
        if (!devices.has(index) || sysctls.read(path) !== "1") continue;
        sysctls.write(path, "2");
        this.#warnOnce(log, `Changed ${path} to 2 to keep advertised IPv6 routes and addresses while forwarding`);
      }
    } catch (error) {
      this.#warnOnce(log, `Failed to preserve advertised IPv6 routes: ${messageOf(error)}`);
    }
  }

  /** Sets the host sysctls. A failed write only logs a warning, once, because the host may be configured externally. */
  apply(context: ApplyContext): void {
    const { carriesWorkloads } = this.#role;
    if (!this.#isResyncDue && carriesWorkloads === this.#carriedWorkloads) return;
    const { IPForwarding, ipv6Support, Standalone } = this.#config;
    const forwards = IPForwarding === undefined ? carriesWorkloads : IPForwarding === "Enabled";
    const paths: string[] = [ACCOUNTING];
    if (forwards) paths.push(FORWARDING[4]);
    if (forwards && ipv6Support) paths.push(FORWARDING[6]);
    const before = this.#settings;
    this.#settings = paths.map((path) => ({ path, value: "1" }));
    const { kernel, log } = context;
    const { sysctls } = kernel;
    // A node's CNI plugin may enable forwarding itself, before the agent knows of a workload.
    if (ipv6Support && (forwards || carriesWorkloads || !Standalone)) this.#preserveAdvertisedRoutes(kernel, log);
    if (this.#isFirstApply) this.#warnMissingFeatures(sysctls, log);
    for (const setting of this.#settings) {
      try {
        const items = sysctlDrift(sysctls, [setting]);
        this.#writeErrors.delete(setting.path);
        if (items.length === 0) continue;
        sysctls.write(setting.path, setting.value);
        if (before.some(({ path }) => path === setting.path)) context.repaired(items);
      } catch (error) {
        const reason = messageOf(error);
        this.#writeErrors.set(setting.path, reason);
        this.#warnOnce(log, `Failed to set ${setting.path} to ${setting.value}: ${reason}`);
      }
    }
    this.#isFirstApply = false;
    this.#isResyncDue = false;
    this.#carriedWorkloads = carriesWorkloads;
  }

  #warnOnce(log: Log, message: string): void {
    if (!this.#warned.has(message)) log("warn", message);
    this.#warned.add(message);
  }

  /** Warns about missing conntrack features. Must run after the first rules have autoloaded the conntrack modules. */
  #warnMissingFeatures(sysctls: Sysctls, log: Log): void {
    for (const [path, consequence] of FEATURE_SYSCTLS)
      try {
        if (sysctls.read(path) === undefined) log("warn", `This kernel has ${consequence}`);
      } catch (error) {
        log("warn", "Failed to read sysctl", { path, error: messageOf(error) });
      }
  }

  /** Returns the drift of the host sysctls, including any write error. Throws if a sysctl cannot be read. */
  inspect({ sysctls }: Kernel): DriftItem[] {
    return sysctlDrift(sysctls, this.#settings).map((item) => {
      const reason = this.#writeErrors.get(item.name);
      return reason === undefined ? item : { ...item, detail: `${item.detail}, and cannot be set: ${reason}` };
    });
  }
}
