import { addMember, getOrInsert, removeMember } from "@bulrush/base";
import { type Hello, SHADOW_AGENT_INFO } from "@bulrush/proto";

/** A session, identified by the fields of its hello message. */
interface RegisteredSession {
  readonly hello: (Pick<Hello, "syncer" | "hostname" | "clientId"> & Partial<Pick<Hello, "info">>) | undefined;
}

/** Existing sessions that conflict with a newly registered session. */
interface Conflicts<Session> {
  /** Sessions of other clients that use the same node name. */
  readonly duplicates: readonly Session[];
  /** Earlier sessions of the same client. They are presumed half-open because the client has reconnected. */
  readonly superseded: readonly Session[];
}

/**
 * The streaming sessions, by syncer type and node name. An agent in shadow mode does not conflict with an enforcing
 * one.
 *
 * Invariant: a session is in exactly one set of `#byName` and in `#byType`, from `add` to `remove`.
 */
export class ClientRegistry<Session extends RegisteredSession> {
  readonly #byName = new Map<string, Set<Session>>();
  readonly #byType = new Map<Hello["syncer"], Set<Session>>();
  readonly #duplicateNames = new Set<string>();

  /** Number of node names that several clients use with the same syncer type. */
  get duplicateNames(): number {
    return this.#duplicateNames.size;
  }

  add(session: Session): Conflicts<Session> {
    const hello = session.hello;
    if (hello === undefined) return { duplicates: [], superseded: [] };
    const name = nameOf(session);
    const others = [...(this.#byName.get(name) ?? [])];
    addMember(this.#byName, name, session);
    addMember(this.#byType, hello.syncer, session);
    this.#updateDuplicates(name);
    return {
      duplicates: others.filter((other) => other.hello?.clientId !== hello.clientId),
      superseded: others.filter((other) => other.hello?.clientId === hello.clientId),
    };
  }

  /** Unregisters a session. Does nothing if it is not registered. */
  remove(session: Session): void {
    const name = nameOf(session);
    if (this.#byName.get(name)?.has(session) !== true) return;
    removeMember(this.#byName, name, session);
    if (session.hello !== undefined) this.#byType.get(session.hello.syncer)?.delete(session);
    this.#updateDuplicates(name);
  }

  ofType(type: Hello["syncer"]): ReadonlySet<Session> {
    return getOrInsert(this.#byType, type, () => new Set());
  }

  all(): readonly Session[] {
    return [...this.#byType.values()].flatMap((sessions) => [...sessions]);
  }

  /** Returns whether another connected client uses this session's node name. */
  isDuplicate(session: Session): boolean {
    return this.#duplicateNames.has(nameOf(session)) && this.#byName.get(nameOf(session))?.has(session) === true;
  }

  #updateDuplicates(name: string): void {
    const clients = new Set([...(this.#byName.get(name) ?? [])].map((session) => session.hello?.clientId));
    if (clients.size > 1) this.#duplicateNames.add(name);
    else this.#duplicateNames.delete(name);
  }
}

function nameOf({ hello }: RegisteredSession): string {
  return `${hello?.syncer ?? ""}${hello?.info === SHADOW_AGENT_INFO ? "/shadow" : ""} ${hello?.hostname ?? ""}`;
}
