import { familyOf } from "@bulrush/ip";
import type { DesiredTables } from "../../kernel/nftables/tables.ts";
import { KNOWN_NAME } from "../policy/render/recheck/leniency.ts";
import { LISTS } from "../policy/render/recheck/sets.ts";
import { hashElement } from "../policy/render/statements.ts";
import type { Element } from "./domain-set.ts";
import type { PodResolutions } from "./pod-resolutions.ts";

const NONE: ReadonlySet<string> = new Set();

/**
 * Copies what the pods have resolved into the set from which rules judge open connections. Its elements do not expire, so
 * a connection outlives its name's TTL and any outage of the agent.
 *
 * A lookup causes no transaction, because a connection to an address that the set lacks counts as allowed. The copy
 * matters only when policy changes, so it is part of those applies.
 */
export class KnownNames {
  readonly #tables: DesiredTables;
  #copied = new Map<PodResolutions, ReadonlySet<string>>();

  constructor(tables: DesiredTables) {
    this.#tables = tables;
  }

  update(stores: readonly PodResolutions[]): void {
    const previous = this.#copied;
    this.#copied = new Map(stores.map((store) => [store, store.knownNames()]));
    // A pod's address can pass to another within one apply.
    for (const [store, elements] of previous) this.#write("delete", elements, this.#copied.get(store));
    for (const [store, elements] of this.#copied) this.#write("add", elements, previous.get(store));
  }

  /** Returns true if the set would deny a connection that an element of the domain name set admits, once that expires. */
  contradicts(element: Element): boolean {
    const [list = "", pod = "", address = ""] = element.split(" ");
    const set = this.#tables.get(familyOf(pod))?.liveSet(LISTS.names);
    const has = (id: string, resolved: string): boolean =>
      set?.has(`${hashElement(id)} . ${pod} . ${resolved}`) === true;
    return (has(KNOWN_NAME, address) || has(KNOWN_NAME, pod)) && !has(list, address);
  }

  #write(operation: "add" | "delete", elements: ReadonlySet<string>, except: ReadonlySet<string> = NONE): void {
    if (elements === except) return;
    for (const element of elements.difference(except)) {
      const table = this.#tables.get(familyOf(element));
      table?.definedSet(LISTS.names)[operation](element);
      table?.markSetDirty(LISTS.names);
    }
  }
}
