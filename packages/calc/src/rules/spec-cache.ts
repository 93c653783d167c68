import { parseSelector, type Selector } from "@bulrush/selector";
import {
  type IpSetSpec,
  localSet,
  type NamedPortProtocol,
  type NamedPortSetSpec,
  namedPortSet,
  selectorSet,
  type SelectorSetSpec,
  serviceSet,
} from "../sets/ip-set-spec.ts";

/** Number of cached selectors and derived IP sets together. A full cache is cleared. */
const MAX_ENTRIES = 1 << 15;
/** Total length of the cache's keys. Beyond it, the cache is cleared. */
const MAX_CHARACTERS = 1 << 22;

/** Caches parsed selectors and IP set IDs, because thousands of rules often repeat a few selectors. */
export class SpecCache {
  readonly #selectors = new Map<string, SelectorSetSpec>();
  readonly #derivedSets = new Map<string, IpSetSpec>();
  #characters = 0;

  /** Returns the parsed selector. Throws a SelectorError for invalid text, which validation should have rejected. */
  selector(text: string): Selector {
    return this.selectorSet(text).selector;
  }

  selectorSet(text: string): SelectorSetSpec {
    return this.#getOrCreate(text, () => selectorSet(parseSelector(text)), this.#selectors);
  }

  namedPortSet(selector: Selector, protocol: NamedPortProtocol, names: readonly string[]): NamedPortSetSpec {
    return this.#getOrCreate(`${selector.id} ${protocol} ${names.join()}`, () =>
      namedPortSet(selector, protocol, names),
    );
  }

  localSet(spec: SelectorSetSpec | NamedPortSetSpec): IpSetSpec {
    return this.#getOrCreate(`local ${spec.id}`, () => localSet(spec));
  }

  serviceSet(service: string, withPorts: boolean): IpSetSpec {
    return this.#getOrCreate(`${withPorts ? "ports" : "addresses"} ${service}`, () => serviceSet(service, withPorts));
  }

  #makeRoom(key: string): void {
    this.#characters += key.length;
    if (this.#characters <= MAX_CHARACTERS && this.#selectors.size + this.#derivedSets.size < MAX_ENTRIES) return;
    this.#selectors.clear();
    this.#derivedSets.clear();
    this.#characters = key.length;
  }

  #getOrCreate<T extends IpSetSpec>(key: string, create: () => T, specs = this.#derivedSets): T {
    let spec = specs.get(key) as T | undefined;
    if (spec === undefined) {
      spec = create();
      this.#makeRoom(key);
      specs.set(key, spec);
    }
    return spec;
  }
}
