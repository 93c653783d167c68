import { join } from "node:path";
import { CodedError, messageOf } from "@bulrush/base";
import type { Family } from "@bulrush/ip";
import { type TableReadback, Transaction } from "@bulrush/nftables";
import type { ToDataplane } from "@bulrush/proto";
import type { ProtectionProblem } from "../../api/protection.ts";
import type { ApplyContext, Host, Reconciler } from "../../core/reconciler.ts";
import { repeat } from "../../core/repeat.ts";
import { enabledFamilies } from "../../kernel/kernel-support.ts";
import { ReadBackPacer } from "../../kernel/read-back-pacer.ts";
import { EMPTY_TOPOLOGY, type Topology } from "../policy/render/topology.ts";
import { type AcceptRules, acceptRules, NO_ACCEPT_RULES, planAcceptRules } from "./accept-rules.ts";
import { isFelixChain, isFelixRule, OWN_CHAIN_PREFIX, planRemoval } from "./felix-rules.ts";
import { failedRemoval, hostEndpointDependency, legacyLeftovers } from "./leftover-problems.ts";
import { commitToSharedTables, readSharedTable } from "./shared-table.ts";

/** The iptables-nft tables that Felix writes to. */
const TABLES = ["filter", "raw", "mangle", "nat"] as const;
const FAMILIES = [
  [4, "ip"],
  [6, "ip6"],
] as const;
const POLL_MS = 2000;

/** Returns the path of the file that records, across reboots, that this host ran Felix on iptables-nft. */
export function takeoverRecord(stateDirectory: string): string {
  return join(stateDirectory, "iptables-takeover");
}

/**
 * Takes over from a Felix that ran in iptables mode. Must run after Bulrush's own rules are programmed.
 *
 * In iptables-nft, it removes Felix's rules. Where the host firewall could drop the traffic that those rules accepted,
 * the same transaction adds accept rules (accept-rules.ts), which are then restored after a reboot or a firewall
 * reload. Rules that cannot be removed, including all in iptables-legacy, make the agent unready.
 */
export class IptablesTakeover implements Reconciler {
  readonly #host: Host;
  readonly #pacer = new ReadBackPacer();
  #tunnels: Pick<Topology, "ipip" | "vxlan"> = EMPTY_TOPOLOGY;
  /** Whether this host is known to have run Felix on iptables-nft. */
  #hadFelix = false;
  /** True until a pass has found or left none of Felix's rules in iptables-nft. */
  #mayHaveLeftovers = true;
  /** The nftables generation at which the last pass succeeded. Undefined if a pass is due regardless of changes. */
  #generation: number | undefined;
  #isDue = true;
  #nftProblems: readonly ProtectionProblem[] = [];
  /** Undefined until iptables-legacy has been read. Once empty, it stays empty, because only Felix adds such rules. */
  #legacyProblems: readonly ProtectionProblem[] | undefined;

  constructor(host: Host) {
    this.#host = host;
  }

  start(): void {
    const { clock, config, kernel, requestApply, signal } = this.#host;
    try {
      this.#hadFelix = config.StateDir !== "" && kernel.files.read(takeoverRecord(config.StateDir)) !== undefined;
    } catch (error) {
      this.#host.log("warn", "Failed to read the record of the takeover from Felix", { error: messageOf(error) });
    }
    const poll = (): void => {
      if (this.#isDue || !this.#needsPass()) return;
      this.#isDue = true;
      requestApply();
    };
    repeat(clock, signal, () => POLL_MS, poll);
  }

  onUpdate(message: ToDataplane): void {
    if (message.msg !== "Encapsulation") return;
    this.#tunnels = { ipip: message.ipip_enabled, vxlan: { 4: message.vxlan_enabled, 6: message.vxlan_enabled_v6 } };
    this.#isDue ||= this.#wantsAcceptRules;
  }

  apply({ protection }: ApplyContext): void {
    if (this.#isDue) {
      const { clock } = this.#host;
      const startCpuMs = clock.cpuMs();
      this.#isDue = false;
      this.#checkLegacy();
      this.#reconcile();
      this.#pacer.record({ cpuMs: clock.cpuMs() - startCpuMs, endMs: clock.monotonicMs() });
    }
    protection.problems = [...this.#nftProblems, ...(this.#legacyProblems ?? [])];
  }

  get #wantsAcceptRules(): boolean {
    const setting = this.#host.config.IptablesAcceptRules;
    return setting === "Auto" ? this.#hadFelix : setting === "Enabled";
  }

  #needsPass(): boolean {
    const { clock, kernel } = this.#host;
    if (this.#pacer.waitMs(clock.monotonicMs()) > 0) return false;
    if (this.#generation === undefined || this.#legacyProblems?.length !== 0) return true;
    try {
      return (this.#wantsAcceptRules || this.#mayHaveLeftovers) && kernel.nft.generation() !== this.#generation;
    } catch {
      return true;
    }
  }

  #checkLegacy(): void {
    const { firewall } = this.#host.kernel;
    if (this.#legacyProblems?.length === 0) return;
    try {
      this.#legacyProblems = firewall === undefined ? [] : legacyLeftovers(firewall);
    } catch (error) {
      // A read fails while another program replaces the table. The next pass tries again.
      if (!(error instanceof CodedError)) throw error;
    }
  }

  /** Updates all iptables-nft tables in one transaction. */
  #reconcile(): void {
    const { config, kernel, log } = this.#host;
    let leftovers: readonly TableReadback[] = [];
    try {
      const generation = kernel.nft.generation();
      const tables = FAMILIES.flatMap(([family, name]) => this.#read(name).map((table) => ({ family, table })));
      const filters = tables.filter(({ table }) => table.name === "filter");
      if (filters.some(({ table }) => [...table.chains.keys()].some(isTakeoverEvidence))) this.#recordTakeover();
      // Any value other than Auto confirms that the operator has reviewed the host firewall.
      this.#nftProblems =
        config.IptablesAcceptRules === "Auto"
          ? filters.flatMap(({ table }) => hostEndpointDependency(table) ?? [])
          : [];
      const transaction = new Transaction();
      if (this.#nftProblems.length === 0) {
        for (const { family, table } of filters) transaction.append(planAcceptRules(table, this.#desired(family)));
        if (this.#mayHaveLeftovers)
          leftovers = tables.map(({ table }) => table).filter((table) => !planRemoval(table).isEmpty);
        for (const table of leftovers) transaction.append(planRemoval(table));
        // A packet that passed Bulrush's tables before they had rules must still meet Felix's.
        if (leftovers.length > 0) kernel.nft.waitForPackets();
        const readbacks = tables.map(({ table }) => table);
        commitToSharedTables(kernel.nft, transaction, readbacks, generation);
        this.#mayHaveLeftovers = false;
      }
      this.#generation = transaction.isEmpty ? generation : generation + 1;
      if (leftovers.length > 0) log("info", "Removed Felix's iptables rules", { tables: leftovers.map(nameOf) });
      else if (!transaction.isEmpty) log("info", "Updated the accept rules in iptables", {});
    } catch (error) {
      if (!(error instanceof CodedError)) throw error;
      this.#generation = undefined;
      this.#nftProblems = leftovers.map((table) => failedRemoval(nameOf(table), error.message));
      log("warn", "Failed to update iptables", { error: error.message, retryInMs: POLL_MS });
    }
  }

  /** Reads what may need a change. Felix's chains are searched for only if a built-in chain has one of its rules. */
  #read(family: "ip" | "ip6"): TableReadback[] {
    const { nft } = this.#host.kernel;
    const names = this.#mayHaveLeftovers ? TABLES : TABLES.slice(0, 1);
    const entries = names.flatMap((name) => [...readSharedTable(nft, { family, name }, "entry").chains.values()]);
    if (entries.some(({ rules }) => rules.some(isFelixRule)))
      return names.map((name) => readSharedTable(nft, { family, name }, "all"));
    const needsFilter = this.#wantsAcceptRules || entries.some(({ name }) => isTakeoverEvidence(name));
    return needsFilter ? [readSharedTable(nft, { family, name: "filter" }, "reachable")] : [];
  }

  #desired(family: Family): AcceptRules {
    const { config } = this.#host;
    // Without Bulrush's table for an IP family, accept rules would let its traffic bypass the host firewall unchecked.
    return this.#wantsAcceptRules && enabledFamilies(config).includes(family)
      ? acceptRules(config, this.#tunnels, family)
      : NO_ACCEPT_RULES;
  }

  #recordTakeover(): void {
    const { config, kernel, log } = this.#host;
    if (this.#hadFelix) return;
    this.#hadFelix = true;
    try {
      if (config.StateDir !== "") kernel.files.write(takeoverRecord(config.StateDir), "");
    } catch (error) {
      log(
        "warn",
        "Failed to record the takeover from Felix; after a reboot, the accept rules need IptablesAcceptRules=Enabled",
        {
          error: messageOf(error),
        },
      );
    }
  }
}

function isTakeoverEvidence(chain: string): boolean {
  return isFelixChain(chain) || chain.startsWith(OWN_CHAIN_PREFIX);
}

function nameOf({ family, name }: TableReadback): string {
  return `${family} ${name}`;
}
