import { compareStrings } from "@bulrush/base";
import { resourceIdOf } from "@bulrush/convert";
import type { Resource } from "@bulrush/model";
import type { Choices } from "@bulrush/testkit";
import { NAMESPACES } from "../../harness/random/vocabulary.ts";
import { makeNamespace, GENERATORS } from "./kinds.ts";

/** A creation, update or deletion of one resource, applied to every datastore. */
export interface Change {
  /** The resource after the change, or undefined for a deletion. */
  readonly after: Resource | undefined;
  /** The resource before the change, or undefined for a creation. */
  readonly before: Resource | undefined;
}

/**
 * Generates a reproducible random sequence of creations, updates and deletions.
 *
 * Invariant: `#resources` is the content of a datastore after all changes generated so far.
 */
export class ChangeScript {
  readonly #choices: Choices;
  readonly #resources = new Map<string, Resource>();

  constructor(choices: Choices) {
    this.#choices = choices;
  }

  /** Returns the initial changes, which create the namespaces and then one resource of each kind. */
  initialChanges(): readonly Change[] {
    const namespaces = NAMESPACES.map((name) => this.#put(makeNamespace(this.#choices, name)));
    return [...namespaces, ...Object.values(GENERATORS).map((make) => this.#put(make(this.#choices)))];
  }

  /** Returns up to `maxChanges` changes. They affect different resources, so they can be applied in any order. */
  next(maxChanges: number): readonly Change[] {
    const changes = new Map<string, Change>();
    for (let i = this.#choices.between(1, maxChanges); i > 0; i--) {
      const before = new Map(this.#resources);
      const change = this.#randomChange();
      const id = identityOf((change.after ?? change.before) as Resource);
      if (changes.has(id)) restore(this.#resources, before);
      else changes.set(id, change);
    }
    return [...changes.values()];
  }

  /** The resources that exist after all changes generated so far. */
  get resources(): readonly Resource[] {
    return [...this.#resources.values()];
  }

  #randomChange(): Change {
    const choices = this.#choices;
    if (choices.chance(0.3)) {
      // Sort the candidates so that the choice does not depend on the map's insertion order.
      const removable = [...this.#resources].filter(([, resource]) => !isNamespaceInUse(resource)).sort(byIdentity);
      const [id, before] = choices.pick(removable);
      this.#resources.delete(id);
      return { after: undefined, before };
    }
    return this.#put(choices.pick(Object.values(GENERATORS))(choices));
  }

  #put(resource: Resource): Change {
    // The JSON round trip drops undefined fields, as writing a manifest would.
    const after = JSON.parse(JSON.stringify(resource)) as Resource;
    const id = identityOf(after);
    const before = this.#resources.get(id);
    this.#resources.set(id, after);
    return { after, before };
  }
}

function identityOf(resource: Resource): string {
  const { apiVersion, kind, namespace, name } = resourceIdOf(resource);
  return `${apiVersion} ${kind} ${namespace}/${name}`;
}

function byIdentity([a]: readonly [string, Resource], [b]: readonly [string, Resource]): number {
  return compareStrings(a, b);
}

function restore(resources: Map<string, Resource>, before: ReadonlyMap<string, Resource>): void {
  resources.clear();
  for (const [id, resource] of before) resources.set(id, resource);
}

function isNamespaceInUse({ apiVersion, kind, metadata }: Resource): boolean {
  return apiVersion === "v1" && kind === "Namespace" && NAMESPACES.some((name) => name === metadata.name);
}
