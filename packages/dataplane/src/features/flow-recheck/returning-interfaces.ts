import type { Host } from "../../core/reconciler.ts";
import { addressesOf } from "../../core/workload-endpoints.ts";
import { RevocationScope } from "./revocation-scope.ts";

/**
 * A flow is judged at the interfaces that it can use. A check that runs while one of them is down or renamed misses that
 * interface's policy, so its flows are checked again when it returns. A new interface has no such flows, unless it
 * replaces the only way out of the host.
 */
export class ReturningInterfaces {
  readonly #host: Pick<Host, "endpoints" | "interfaces">;
  /** By index, the name under which an interface is up, or `undefined` if it is down. A new one enters when it is up. */
  readonly #known = new Map<number, string | undefined>();
  /** A rename also removes a name, so {@link take} decides which interfaces are gone. */
  #hasRemovals = false;
  #scope = new RevocationScope();
  #expectsNewInterface = false;

  constructor(host: Pick<Host, "endpoints" | "interfaces">) {
    this.#host = host;
  }

  /** Call it once the host's interfaces are listed. */
  start(): void {
    for (const { index, name, up } of this.#host.interfaces.all()) this.#known.set(index, up ? name : undefined);
  }

  /** Makes a new interface count as a returning one, because a flow had no interface at all. */
  expectNewInterface(): void {
    this.#expectsNewInterface = true;
  }

  onInterfaceEvent(name: string): void {
    const link = this.#host.interfaces.get(name);
    this.#hasRemovals ||= link === undefined;
    if (link === undefined) return;
    const isKnown = this.#known.has(link.index);
    if (!link.up) {
      if (isKnown) this.#known.set(link.index, undefined);
      return;
    }
    if (this.#known.get(link.index) === name) return;
    this.#known.set(link.index, name);
    if (isKnown || this.#expectsNewInterface) this.#includeFlowsOf(name);
  }

  /** Returns the flows of the interfaces that have returned since the last call. */
  take(): RevocationScope {
    if (this.#hasRemovals) this.#forgetRemoved();
    const scope = this.#scope;
    this.#scope = new RevocationScope();
    return scope;
  }

  #forgetRemoved(): void {
    this.#hasRemovals = false;
    for (const index of this.#known.keys())
      if (this.#host.interfaces.byIndex(index) === undefined) this.#known.delete(index);
  }

  #includeFlowsOf(name: string): void {
    const owner = this.#host.endpoints.ownerOf(name);
    if (owner === undefined) {
      this.#expectsNewInterface = false;
      this.#scope.includeEverything();
    } else for (const address of addressesOf(owner.endpoint)) this.#scope.nets.add(address);
  }
}
