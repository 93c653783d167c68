import { compareStrings } from "@bulrush/base";
import {
  Explainer,
  type FlowText,
  type KnownEnds,
  knownEnds,
  nodeEndsText,
  parseFlow,
  Services,
} from "@bulrush/verdict";
import { readKV, stateInEffect, type Update, type Value } from "@bulrush/model";
import type { KV, ServerMessage } from "@bulrush/proto";
import { ConnectivityMap } from "./connectivity-map.ts";
import type { MapQuery, MapView } from "./map-view.ts";
import type { FlowInput } from "./flow-input.ts";
import type { FlowExplanation, ExplainResult, LoadedSnapshot } from "./messages.ts";
import { listPolicies } from "./policy-list.ts";

/** Runs the agents' calculation graph for all hosts on one Typha snapshot, without a dataplane. */
export class LoadedGraph {
  readonly #explainer = new Explainer();
  readonly #map = new ConnectivityMap(this.#explainer);
  #updates: Update[] = [];
  #endpoints: KnownEnds | undefined;
  #unknownKeys = 0;
  #sequence = 0;
  #status = "";

  /** Adds the next message of the snapshot. */
  addMessage(message: ServerMessage): void {
    if (message.type === "snapshot") for (const kv of message.kvs) this.#add(kv);
    else if (message.type === "snapshot-end") this.#sequence = message.sequence;
    else if (message.type === "status") this.#status = message.status;
  }

  get keys(): number {
    return this.#updates.length;
  }

  /** Computes the graph after the last message and returns a summary that includes `epoch` and `atMs` (Unix ms). */
  finish(epoch: string, atMs: number): LoadedSnapshot {
    this.#updates = stateInEffect(this.#updates, atMs);
    this.#explainer.update(this.#updates);
    const { state } = this.#explainer;
    this.#endpoints = knownEnds(state, this.#updates);
    const workloads = new Set([...state.workloadEndpoints.values()].map(({ id }) => id.workload));
    return {
      epoch,
      sequence: this.#sequence,
      status: this.#status,
      keys: this.#updates.length,
      atMs,
      unknownKeys: this.#unknownKeys,
      tiers: listPolicies(this.#updates, state),
      workloads: [...workloads].sort(compareStrings),
    };
  }

  map(query: MapQuery): MapView {
    return this.#map.view(query);
  }

  explain(input: FlowInput): ExplainResult {
    const [from, to, protocol, port] = [input.from, input.to, input.protocol, input.port].map((text) => text.trim());
    const text: FlowText = { ...input, from, to, protocol, port };
    if (this.#endpoints === undefined) return { ok: false, problem: "No snapshot is loaded yet" };
    const targets = new Services(this.#explainer.state, this.#endpoints, this.#updates).targetsOf(text);
    if ("problem" in targets) return { ok: false, problem: targets.problem };
    const explanations: FlowExplanation[] = [];
    for (const target of targets.flows) {
      const parsed = parseFlow(target, this.#endpoints);
      if ("problem" in parsed) return { ok: false, problem: parsed.problem };
      try {
        const flow = { ...input, to: String(target.to), port: String(target.port) };
        const verdict = this.#explainer.explain(parsed.flow, true);
        const notes = [...nodeEndsText(verdict), ...(verdict.notes ?? []), ...(targets.note ? [targets.note] : [])];
        explanations.push({ flow, verdict: { ...verdict, ...(notes.length > 0 && { notes }) } });
      } catch (error) {
        return { ok: false, problem: (error as Error).message };
      }
    }
    return { ok: true, explanations };
  }

  #add({ path, value, revision, updateType }: KV): void {
    const parsed = readKV(path, value);
    if (parsed === undefined) {
      this.#unknownKeys++;
      return;
    }
    this.#updates.push({
      key: parsed.key,
      path: parsed.path,
      value: parsed.value as Value | undefined,
      revision,
      type: updateType,
    });
  }
}
