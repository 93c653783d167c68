import { getOrInsert } from "@bulrush/base";
import type { Family } from "@bulrush/ip";
import { type IPSetType, isServiceSet, type ToDataplane } from "@bulrush/proto";
import type { DesiredTables } from "../../../kernel/nftables/tables.ts";
import { shortHash } from "../render/names.ts";
import { LISTS } from "../render/recheck/sets.ts";
import { hashElement } from "../render/statements.ts";
import { parseMember } from "./ip-set-member.ts";
import type { Manager } from "./manager.ts";

/** The former backends that are remembered for one Service. Beyond this number, the connections of the oldest end. */
const MAX_FORMER_BACKENDS = 4096;

/** An element of `LISTS.backendPorts` or `LISTS.backends`. */
interface Backend {
  readonly family: Family;
  readonly address: string;
  /** True if no pod has the address any longer, although the Service still lists it. */
  isVacant: boolean;
}

/** The backends of one IP set, by element. `former` is in the order in which they left. */
interface Service {
  readonly type: IPSetType;
  readonly prefix: string;
  readonly current: Map<string, Backend>;
  readonly former: Map<string, Backend>;
}

/**
 * Lists the current and former backends of the Services that rules name, so that a backend keeps the connections that it
 * is draining. It is forgotten when its pod is gone, or when no rule names the Service.
 */
export class ServiceBackendsManager implements Manager {
  readonly #tables: DesiredTables;
  readonly #services = new Map<string, Service>();

  constructor(tables: DesiredTables) {
    this.#tables = tables;
  }

  onUpdate(message: ToDataplane): void {
    if (message.msg === "IPSetUpdate" && isServiceSet(message.id))
      this.#replace(message.id, message.type, message.members);
    else if (message.msg === "IPSetRemove") this.#remove(message.id);
    else if (message.msg === "AddressNotices") this.#onOwners(message.vacant, message.owned);
    else if (message.msg === "AddressesReleased") this.#onOwners(message.addresses, message.reassigned);
    else if (message.msg === "IPSetDeltaUpdate") {
      const service = this.#services.get(message.id);
      if (service === undefined) return;
      for (const element of parseBackends(service, message.removed_members).keys()) this.#leave(service, element);
      this.#join(service, parseBackends(service, message.added_members));
    }
  }

  completeDeferredWork(): void {}

  /** Takes over the backends that the previous run listed. Those that are no longer current are draining. */
  adopt(readSet: (family: Family, name: string) => Iterable<string>): void {
    if (this.#services.size === 0) return;
    const byPrefix = new Map(this.#services.values().map((service) => [service.prefix, service]));
    for (const family of this.#tables.keys())
      for (const element of [LISTS.backendPorts, LISTS.backends].flatMap((name) => [...readSet(family, name)])) {
        const [high, low, address = ""] = element.split(" . ");
        const service = byPrefix.get(`${high} . ${low}`);
        if (service === undefined || service.current.has(element)) continue;
        this.#join(service, new Map([[element, { family, address, isVacant: false }]]));
        this.#leave(service, element);
      }
  }

  #replace(id: string, type: IPSetType, members: readonly string[]): void {
    const service = getOrInsert(this.#services, id, () => ({
      type,
      prefix: hashElement(shortHash(id)),
      current: new Map(),
      former: new Map(),
    }));
    const backends = parseBackends(service, members);
    for (const element of service.current.keys()) if (!backends.has(element)) this.#leave(service, element);
    this.#join(service, backends);
  }

  #remove(id: string): void {
    const service = this.#services.get(id);
    if (service === undefined) return;
    for (const [element, backend] of [...service.current, ...service.former]) this.#forget(service, element, backend);
    this.#services.delete(id);
  }

  #join(service: Service, backends: ReadonlyMap<string, Backend>): void {
    for (const [element, backend] of backends) {
      service.former.delete(element);
      service.current.set(element, backend);
      this.#write(service, element, backend, "add");
    }
  }

  #leave(service: Service, element: string): void {
    const backend = service.current.get(element);
    if (backend === undefined) return;
    if (backend.isVacant) return this.#forget(service, element, backend);
    service.current.delete(element);
    service.former.set(element, backend);
    const [oldest] = service.former;
    if (oldest !== undefined && service.former.size > MAX_FORMER_BACKENDS) this.#forget(service, ...oldest);
  }

  /** The end of a pod and its removal from the Service arrive in either order. */
  #onOwners(vacant: readonly string[], owned: readonly string[]): void {
    if (this.#services.size === 0) return;
    const lost = new Set(vacant);
    const gained = new Set(owned);
    for (const service of this.#services.values()) {
      for (const [element, backend] of service.former)
        if (lost.has(backend.address)) this.#forget(service, element, backend);
      for (const backend of service.current.values())
        backend.isVacant = !gained.has(backend.address) && (backend.isVacant || lost.has(backend.address));
    }
  }

  #forget(service: Service, element: string, backend: Backend): void {
    service.current.delete(element);
    service.former.delete(element);
    this.#write(service, element, backend, "delete");
  }

  #write({ type }: Service, element: string, { family }: Backend, operation: "add" | "delete"): void {
    const name = type === "IP_AND_PORT" ? LISTS.backendPorts : LISTS.backends;
    const table = this.#tables.get(family);
    if (table?.definedSet(name)[operation](element)) table.markSetDirty(name);
  }
}

/** Returns the backends by element. `IpSetsManager` reports the invalid members. */
function parseBackends({ prefix, type }: Service, members: readonly string[]): Map<string, Backend> {
  const backends = new Map<string, Backend>();
  for (const member of members) {
    const parsed = parseMember(type, member);
    if (parsed?.part !== "main") continue;
    const [address = ""] = parsed.element.split(" . ", 1);
    backends.set(`${prefix} . ${parsed.element}`, { family: parsed.family, address, isVacant: false });
  }
  return backends;
}
