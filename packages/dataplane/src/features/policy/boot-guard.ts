import { join } from "node:path";
import { messageOf } from "@bulrush/base";
import { type ChainState, formatRuleset, type NftConnection, type Statement, type TableState } from "@bulrush/nftables";
import type { DataplaneConfig } from "../../config/dataplane-config.ts";
import type { ApplyContext, Host, Reconciler } from "../../core/reconciler.ts";
import { planEmptying, planSync } from "../../kernel/nftables/keep-hooks.ts";
import { TABLE_NAME } from "../../kernel/nftables/tables.ts";
import { hasInterfaces, type InterfaceAssignment } from "./managers/host-endpoint-match.ts";
import type { HostEndpointsManager } from "./managers/host-endpoints-manager.ts";
import { failsafeChains } from "./render/failsafe-chains.ts";
import { rule } from "./render/layer.ts";
import { dropAs, dropChain } from "./render/named-drop.ts";
import { ACCEPT, equals, established, meta, verdict } from "./render/statements.ts";
import { STARTUP_TABLE, TemporaryRulesRemoval } from "./startup-block.ts";

export const BOOT_TABLE: string = `${TABLE_NAME}-boot`;
const DROP_CHAIN = dropChain("boot-guard");

/** The state that the next run needs. It is the file's first line, as JSON in a comment. */
interface Header {
  readonly hostname: string;
  /** Pairs of an interface name and the ID of its host endpoint. */
  readonly interfaces: readonly (readonly [string, string])[];
  /** Whether a host endpoint covers all interfaces. */
  readonly hasWildcard: boolean;
}

/** Returns the path of the boot guard. deploy/packages/bulrush-agent.service names the same file. */
export function bootGuardFile(stateDirectory: string): string {
  return join(stateDirectory, "boot-guard.nft");
}

/**
 * Maintains the boot guard: an `nft -f` script that closes the interfaces of host endpoints, except for failsafe ports.
 * The service manager loads it before it starts the agent on a kernel without rules, so the host stays closed if the
 * agent fails. The file exists while the host has host endpoints and is not paused.
 *
 * Must run after policy is programmed, because it empties the guard's table.
 */
export class BootGuard implements Reconciler {
  readonly #host: Host;
  readonly #endpoints: HostEndpointsManager;
  readonly #removal = new TemporaryRulesRemoval(BOOT_TABLE);
  /** The file's content, or undefined if there is no file. */
  #saved: string | undefined;
  /** The match that the file describes. */
  #savedMatch: InterfaceAssignment | undefined;
  /** The host name under which the file was saved, while it differs from the current one. */
  #otherHostname: string | undefined;

  constructor(host: Host, endpoints: HostEndpointsManager) {
    this.#host = host;
    this.#endpoints = endpoints;
  }

  /** The host's previous name, while the guard stays in force because no host endpoint has the current one. */
  get previousHostname(): string | undefined {
    return this.#otherHostname;
  }

  start(): void {
    const { config, kernel, log } = this.#host;
    if (config.StateDir === "") return;
    const path = bootGuardFile(config.StateDir);
    try {
      this.#saved = kernel.files.read(path);
      if (this.#saved === undefined) return;
      const header = JSON.parse(this.#saved.slice(1, this.#saved.indexOf("\n"))) as Header;
      const { hostname, interfaces } = header;
      this.#endpoints.restoreMatch(new Map(interfaces));
      if (hostname === config.FelixHostname) return;
      // Without a reboot, the service manager has not loaded the guard, and the old name's rules are about to go.
      kernel.nft.run(planSync(guardTable(header, config), kernel.nft.readTable("inet", BOOT_TABLE)));
      this.#otherHostname = hostname;
      log("warn", "The host's name has changed; keeping the boot guard until a host endpoint has the new name", {
        previous: hostname,
        current: config.FelixHostname,
      });
    } catch (error) {
      log("warn", "Failed to restore the boot guard", { path, error: messageOf(error) });
    }
  }

  apply(context: ApplyContext): void {
    const { config } = this.#host;
    const { match } = this.#endpoints;
    const isProtected = hasInterfaces(match) && !config.EnforcementPaused;
    // A host that gets its name from DHCP has another one early in the boot. That must not open it.
    if (!isProtected && !config.EnforcementPaused && this.#otherHostname !== undefined) return;
    this.#otherHostname = undefined;
    this.#removal.apply(context);
    if (config.StateDir === "" || match === this.#savedMatch) return;
    const path = bootGuardFile(config.StateDir);
    const text = isProtected ? renderBootGuard(match, config) : undefined;
    try {
      if (text !== this.#saved) {
        if (text === undefined) context.kernel.files.remove(path);
        else context.kernel.files.write(path, text, { isDurable: true });
      }
      this.#saved = text;
      this.#savedMatch = match;
    } catch (error) {
      // A cluster's nodes do not load the guard, so they must not fail over it.
      if (config.Standalone) return context.fail(`update the boot guard ${path}`, error);
      this.#host.log("warn", "Failed to update the boot guard", { path, error: messageOf(error) });
      this.#savedMatch = match;
    }
  }
}

/** Empties the tables that stand in for policy until the first ruleset. Throws an NftError. */
export function liftStartupBlocks(nft: NftConnection): void {
  for (const name of [STARTUP_TABLE, BOOT_TABLE]) {
    const removal = planEmptying(nft.readTable("inet", name));
    if (!removal.isEmpty) nft.run(removal);
  }
}

function guardTable({ interfaces, hasWildcard }: Header, config: DataplaneConfig): TableState {
  const drop = (key: "iifname" | "oifname"): Statement[][] =>
    hasWildcard
      ? [[...dropAs("boot-guard")]]
      : interfaces.map(([name]) => [equals(meta(key), name), ...dropAs("boot-guard")]);
  const failsafes = ([4, 6] as const).map((family) => failsafeChains("filter", config, family));
  const local = (key: "iifname" | "oifname", direction: 0 | 1): (readonly Statement[])[] => [
    [equals(meta(key), "lo"), verdict(ACCEPT)],
    ...failsafes.flatMap((chains) => chains[direction]?.rules ?? []).map(({ statements }) => statements),
    ...drop(key),
  ];
  const hooks = [
    ["input", local("iifname", 0)],
    ["output", local("oifname", 1)],
    ["forward", [...drop("iifname"), ...drop("oifname")]],
  ] as const;
  const chains = new Map<string, ChainState>([[DROP_CHAIN.name, DROP_CHAIN]]);
  for (const [hook, rules] of hooks)
    chains.set(hook, {
      name: hook,
      base: { type: "filter", hook, priority: 0, policy: "accept" },
      rules: [rule(established(), verdict(ACCEPT)), ...rules.map((statements) => rule(...statements))],
    });
  return { family: "inet", name: BOOT_TABLE, chains, sets: new Map(), maps: new Map() };
}

function renderBootGuard({ byInterface, wildcard }: InterfaceAssignment, config: DataplaneConfig): string {
  const header: Header = {
    hostname: config.FelixHostname,
    interfaces: [...byInterface],
    hasWildcard: wildcard !== undefined,
  };
  return [
    `# ${JSON.stringify(header)}`,
    // Replace the rules if an earlier attempt to start has loaded them.
    `add table inet ${BOOT_TABLE}`,
    `flush table inet ${BOOT_TABLE}`,
    formatRuleset(guardTable(header, config)),
  ].join("\n");
}
