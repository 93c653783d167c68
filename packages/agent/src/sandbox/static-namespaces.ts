import { isStaticUid } from "@bulrush/calc";
import { isDeepStrictEqual } from "node:util";
import type { Scope, Update } from "@bulrush/model";
import type { Sandbox } from "@bulrush/proto";

/**
 * Lists the namespaces of this node's static pods. A static pod needs its namespace's policy as soon as its mirror pod is
 * deleted, so the agent asks Typha for that policy in advance.
 *
 * Invariant: `#namespaces` is oldest first, so that the source's limit cannot let a new namespace displace one that is
 * in use. It is undefined until the sandboxes or the saved state have shown the namespaces.
 */
export class StaticNamespaces {
  readonly #onChange: (namespaces: readonly string[]) => void;
  #namespaces: ReadonlySet<string> | undefined;

  constructor(onChange: (namespaces: readonly string[]) => void) {
    this.#onChange = onChange;
  }

  /** Takes all pod sandboxes that the container runtime has on this host. */
  onSandboxes(sandboxes: readonly Pick<Sandbox, "uid" | "workload">[]): void {
    this.#set(sandboxes.flatMap(({ uid, workload }) => (isStaticUid(uid) ? workload.split("/", 1) : [])));
  }

  /** Takes the namespaces of the previous run from its saved updates, unless the sandboxes are already known. */
  onRestored(updates: readonly Update[]): void {
    if (this.#namespaces !== undefined) return;
    const scope = updates.find(({ key }) => key.type === "Scope")?.value as Scope | undefined;
    this.#set(scope?.namespaces ?? []);
  }

  #set(namespaces: readonly string[]): void {
    const previous = this.#namespaces ?? new Set<string>();
    const current = new Set(namespaces);
    this.#namespaces = new Set([...previous, ...current].filter((name) => current.has(name)));
    if (!isDeepStrictEqual(previous, current)) this.#onChange([...this.#namespaces]);
  }
}
