import { compareStrings, setOrDelete } from "@bulrush/base";
import { type FelixConfigurationResource, type LabelMap, sameValue } from "@bulrush/model";
import { tryParseSelector } from "@bulrush/selector";
import type { EventSequencer } from "../sequencer/event-sequencer.ts";

/** Returns the raw string values of the parameters that a FelixConfiguration sets, keyed by name. */
export type ParametersOf = (resource: FelixConfigurationResource) => ReadonlyMap<string, string>;

/**
 * Merges datastore settings in increasing precedence: global, the FelixConfiguration that selects this node, and
 * per-host. The first flush sends a ConfigUpdate; later flushes do so only after a change.
 *
 * A datastore without a ready flag is treated as not ready.
 */
export class ConfigBatcher {
  readonly #sequencer: EventSequencer;
  readonly #parametersOf: ParametersOf;
  readonly #global = new Map<string, string>();
  readonly #host = new Map<string, string>();
  readonly #scoped = new Map<string, FelixConfigurationResource>();
  #nodeLabels: LabelMap | undefined;
  #selected: ReadonlyMap<string, string> = new Map();
  #ready = false;
  #dirty = true;

  constructor(sequencer: EventSequencer, parametersOf: ParametersOf) {
    this.#sequencer = sequencer;
    this.#parametersOf = parametersOf;
  }

  setGlobal(name: string, value: string | undefined): void {
    this.#set(this.#global, name, value);
  }

  /** Sets a per-host setting. The caller must filter out the settings of other hosts. */
  setHost(name: string, value: string | undefined): void {
    this.#set(this.#host, name, value);
  }

  setReady(value: unknown): void {
    const ready = value === true;
    if (ready === this.#ready) return;
    this.#ready = ready;
    this.#dirty = true;
  }

  /** Sets a FelixConfiguration that has a node selector; `undefined` deletes it. */
  setScoped(name: string, resource: FelixConfigurationResource | undefined): void {
    setOrDelete(this.#scoped, name, resource);
    this.#reselect();
  }

  /** Sets the local node's labels; `undefined` means that the Node resource does not exist. */
  setNodeLabels(labels: LabelMap | undefined): void {
    this.#nodeLabels = labels;
    this.#reselect();
  }

  /** Queues the configuration if it changed. Must not be called before the first in-sync status. */
  flush(): void {
    if (!this.#dirty) return;
    this.#dirty = false;
    if (!this.#ready) this.#sequencer.set({ msg: "DatastoreNotReady" });
    const sources = new Map<string, ReadonlyMap<string, string>>([
      ["global", new Map(this.#global)],
      ["selector", this.#selected],
      ["host", new Map(this.#host)],
    ]);
    const config = new Map<string, string>();
    for (const source of sources.values()) for (const [name, value] of source) config.set(name, value);
    this.#sequencer.set({ msg: "ConfigUpdate", config, source_to_raw_config: sources });
  }

  #set(map: Map<string, string>, name: string, value: string | undefined): void {
    if (map.get(name) === value) return;
    setOrDelete(map, name, value);
    this.#dirty = true;
  }

  #reselect(): void {
    const chosen = this.#choose();
    const selected = chosen === undefined ? new Map<string, string>() : this.#parametersOf(chosen);
    if (sameValue(selected, this.#selected)) return;
    this.#selected = selected;
    this.#dirty = true;
  }

  /** Returns the oldest FelixConfiguration that selects this node. Ties are broken by name. */
  #choose(): FelixConfigurationResource | undefined {
    const labels = this.#nodeLabels;
    if (labels === undefined) return undefined;
    const matching = [...this.#scoped.values()].filter((resource) => {
      const text = resource.spec?.nodeSelector ?? "";
      if (text === "") return false;
      const parsed = tryParseSelector(text);
      return parsed.ok && parsed.selector.evaluate(labels);
    });
    matching.sort((a, b) => {
      const x = a.metadata.creationTimestamp ?? "";
      const y = b.metadata.creationTimestamp ?? "";
      return compareStrings(x, y) || compareStrings(a.metadata.name, b.metadata.name);
    });
    return matching[0];
  }
}
