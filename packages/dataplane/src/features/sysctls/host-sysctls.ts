import { messageOf } from "@bulrush/base";
import type { DriftItem } from "../../api/drift-report.ts";
import type { Log } from "../../api/handle.ts";
import type { ApplyContext, Reconciler } from "../../core/reconciler.ts";
import type { Kernel, Sysctls } from "../../kernel/kernel.ts";
import { sysctlDrift } from "./sysctl-drift.ts";

/** Settings of the whole host without which it forwards nothing, or counts nothing. */
const FORWARDING = { 4: "net/ipv4/ip_forward", 6: "net/ipv6/conf/all/forwarding" } as const;
const ACCOUNTING = "net/netfilter/nf_conntrack_acct";
/** RTPROT_RA: routes that a router has announced. */
const ANNOUNCED_PROTOCOL = 9;

/**
 * Settings by which parts of the kernel show that they are there. No program is started to load what is missing: the
 * rules ask the kernel to, and what it cannot have by then is named.
 */
const SIGNS: readonly (readonly [path: string, consequence: string])[] = [
  [ACCOUNTING, "no connection tracking (nf_conntrack): answers count as new packets"],
  [
    "net/netfilter/nf_conntrack_sctp_timeout_established",
    "no connection tracking of SCTP (CONFIG_NF_CT_PROTO_SCTP): its ports are not translated, and its ends not seen",
  ],
];

/** Makes a router of this host, and keeps it one. */
export class HostSysctls implements Reconciler {
  readonly #settings: readonly { readonly path: string; readonly value: string }[];
  readonly #ipv6Support: boolean;
  readonly #warned = new Set<string>();
  /** Why a setting could not be set, by path. */
  readonly #refused = new Map<string, string>();
  #isDue = true;
  #isFirst = true;

  constructor({ ipForwarding, ipv6Support }: { readonly ipForwarding: boolean; readonly ipv6Support: boolean }) {
    this.#ipv6Support = ipv6Support;
    const paths: string[] = [ACCOUNTING];
    if (ipForwarding) paths.push(FORWARDING[4]);
    if (ipForwarding && ipv6Support) paths.push(FORWARDING[6]);
    this.#settings = paths.map((path) => ({ path, value: "1" }));
  }

  /** Looks at everything again at the next call. */
  queueResync(): void {
    this.#isDue = true;
  }

  /**
   * Must precede forwarding. Where an interface is told to forward IPv6, the kernel takes the default routes
   * away that a router has announced to this host, and hears of no others: but on interfaces whose accept_ra is 2. Those
   * that have such a route get that.
   */
  #keepAnnouncedRoutes({ routes, sysctls }: Kernel, log: Log): void {
    try {
      const announced = routes
        .routes({ family: 6, protocol: ANNOUNCED_PROTOCOL })
        .filter(({ destination }) => destination === "::/0");
      if (announced.length === 0) return;
      const devices = new Set(announced.flatMap(({ device, hops = [] }) => [device, ...hops.map((hop) => hop.device)]));
      for (const { index, name } of routes.links()) {
        const path = `net/ipv6/conf/${name}/accept_ra`;
        if (!devices.has(index) || sysctls.read(path) !== "1") continue;
        sysctls.write(path, "2");
        this.#warnOnce(log, `Set ${path} to 2: this host would lose its default route of IPv6 as it forwards packets`);
      }
    } catch (error) {
      this.#warnOnce(log, `Keep announced default routes of IPv6: ${messageOf(error)}`);
    }
  }

  /** What cannot be set is told once and is no failure: the host may be set up otherwise. */
  apply(context: ApplyContext): void {
    if (!this.#isDue) return;
    const { kernel, log } = context;
    const { sysctls } = kernel;
    if (this.#ipv6Support) this.#keepAnnouncedRoutes(kernel, log);
    if (this.#isFirst) this.#nameMissing(sysctls, log);
    for (const setting of this.#settings) {
      try {
        const items = sysctlDrift(sysctls, [setting]);
        this.#refused.delete(setting.path);
        if (items.length === 0) continue;
        sysctls.write(setting.path, setting.value);
        if (!this.#isFirst) context.repaired(items);
      } catch (error) {
        const why = messageOf(error);
        this.#refused.set(setting.path, why);
        this.#warnOnce(log, `Failed to set ${setting.path} to ${setting.value}: ${why}`);
      }
    }
    this.#isFirst = false;
    this.#isDue = false;
  }

  #warnOnce(log: Log, message: string): void {
    if (!this.#warned.has(message)) log("warn", message);
    this.#warned.add(message);
  }

  /** After the first rules, which ask for connection tracking. */
  #nameMissing(sysctls: Sysctls, log: Log): void {
    for (const [path, consequence] of SIGNS)
      try {
        if (sysctls.read(path) === undefined) log("warn", `This kernel has ${consequence}`);
      } catch (error) {
        log("warn", `Read ${path}: ${messageOf(error)}`);
      }
  }

  /** What is other than meant at the moment, with the reason where it stays so. Throws when it cannot be read. */
  inspect({ sysctls }: Kernel): DriftItem[] {
    if (this.#isFirst) return [];
    return sysctlDrift(sysctls, this.#settings).map((item) => {
      const why = this.#refused.get(item.name);
      return why === undefined ? item : { ...item, detail: `${item.detail}, and cannot be set: ${why}` };
    });
  }
}
