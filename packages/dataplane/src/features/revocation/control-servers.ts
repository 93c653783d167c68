import { putRecent } from "@bulrush/base";
import { familyOf } from "@bulrush/ip";
import type { ConntrackFlow } from "@bulrush/netlink";
import type { ControlAddress } from "../../api/control-address.ts";
import type { DesiredTables } from "../../kernel/nftables/tables.ts";
import { LISTS } from "../policy/render/recheck/sets.ts";

/** The number of current and former servers that are remembered. */
const MAX_SERVERS = 512;

/**
 * Lists the agent's servers for the rules, which keep the host's open connections to them. Former servers count too,
 * because a connection stays on its address when the server's name moves to another.
 */
export class ControlServers {
  readonly #tables: DesiredTables;
  /** The role of each server, by `address . port`. */
  readonly #roles = new Map<string, string>();
  #addresses: readonly ControlAddress[] = [];

  constructor(tables: DesiredTables) {
    this.#tables = tables;
  }

  update(addresses: readonly ControlAddress[]): void {
    if (addresses === this.#addresses) return;
    this.#addresses = addresses;
    for (const { address, port, role } of addresses)
      if (port !== undefined) putRecent(this.#roles, `${address} . ${port}`, role, MAX_SERVERS);
    for (const [family, table] of this.#tables)
      table.replaceElements(
        LISTS.controlServers,
        this.#roles.keys().filter((server) => familyOf(server) === family),
      );
  }

  /** Returns the role of the server to which a flow was opened, if it is one of the agent's. */
  roleOf({ original }: ConntrackFlow): string | undefined {
    return this.#roles.get(`${original.destination} . ${original.destinationPort}`);
  }
}
