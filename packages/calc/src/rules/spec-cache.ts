import { parseSelector, type Selector } from "@bulrush/selector";
import {
  type IpSetSpec,
  type NamedPortProtocol,
  namedPortSet,
  selectorSet,
  type SelectorSetSpec,
  serviceSet,
} from "../sets/ip-set-spec.ts";

/** Maximum number of entries per cache. A full cache is cleared, which only costs recomputation. */
const MAX_ENTRIES = 1 << 15;

/** Caches parsed selectors and IP set IDs, because thousands of rules often repeat a few selectors. */
export class SpecCache {
  #selectors = new Map<string, SelectorSetSpec>();
  #portAndServiceSets = new Map<string, IpSetSpec>();

  /** Returns the parsed selector. Throws a SelectorError for invalid text, which validation should have rejected. */
  selector(text: string): Selector {
    return this.selectorSet(text).selector;
  }

  selectorSet(text: string): SelectorSetSpec {
    let spec = this.#selectors.get(text);
    if (spec === undefined) {
      spec = selectorSet(parseSelector(text));
      if (this.#selectors.size >= MAX_ENTRIES) this.#selectors = new Map();
      this.#selectors.set(text, spec);
    }
    return spec;
  }

  namedPortSet(selector: Selector, protocol: NamedPortProtocol, port: string): IpSetSpec {
    return this.#getOrCreate(`${selector.text} ${protocol} ${port}`, () => namedPortSet(selector, protocol, port));
  }

  serviceSet(service: string, withPorts: boolean): IpSetSpec {
    return this.#getOrCreate(`${withPorts ? "ports" : "addresses"} ${service}`, () => serviceSet(service, withPorts));
  }

  #getOrCreate(key: string, create: () => IpSetSpec): IpSetSpec {
    let spec = this.#portAndServiceSets.get(key);
    if (spec === undefined) {
      spec = create();
      if (this.#portAndServiceSets.size >= MAX_ENTRIES) this.#portAndServiceSets = new Map();
      this.#portAndServiceSets.set(key, spec);
    }
    return spec;
  }
}
