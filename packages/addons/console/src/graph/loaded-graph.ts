import { compareStrings, minOf } from "@bulrush/base";
import { policyIdText } from "@bulrush/calc";
import {
  Explainer,
  type FlowText,
  type FlowVerdict,
  knownEnds,
  kubectlTargets,
  nodeEndsText,
  parseFlow,
  Services,
} from "@bulrush/verdict";
import { readKV, rollbackOf, stateInEffect, type Update, type Value } from "@bulrush/model";
import type { KV, ServerMessage } from "@bulrush/proto";
import type { FlowInput } from "./flow-input.ts";
import { listPermitted, type PermittedTraffic } from "./permitted.ts";
import { type ListedTier, listPolicies } from "./policy-list.ts";

/** Pods listed when no node is selected. The rest are left out. */
const MAX_PODS = 1000;

interface ListedPod {
  /** `namespace/pod` and `namespace/workload`. */
  readonly name: string;
  readonly owner: string;
  readonly addresses: readonly string[];
  /** The IDs of the policies that select the pod. */
  readonly policies: readonly string[];
}

export interface LoadedSnapshot {
  readonly epoch: string;
  readonly sequence: number;
  readonly status: string;
  /** When the snapshot was requested, in Unix milliseconds. */
  readonly atMs: number;
  /** The next deadline of an unconfirmed change, at which verdicts change without an update. Otherwise Infinity. */
  readonly expiresMs: number;
  /** The number of keys that this console version does not recognize. */
  readonly unknownKeys: number;
}

/** A flow and its policy verdict. */
interface FlowExplanation {
  readonly flow: FlowInput;
  readonly verdict: FlowVerdict;
}

/** The result of explaining a flow. A Service destination yields one explanation per backend. */
type ExplainResult =
  | { readonly ok: true; readonly explanations: readonly FlowExplanation[] }
  | { readonly ok: false; readonly problem: string };

/** Runs the agents' calculation graph for all hosts on one snapshot, without a dataplane. */
export class LoadedGraph {
  readonly #explainer = new Explainer();
  #updates: Update[] = [];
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
    const deadlines = this.#updates.flatMap((update) => rollbackOf(update)?.deadlineMs ?? []);
    return {
      epoch,
      sequence: this.#sequence,
      status: this.#status,
      atMs,
      expiresMs: minOf(deadlines),
      unknownKeys: this.#unknownKeys,
    };
  }

  policies(): readonly ListedTier[] {
    return listPolicies(this.#updates, this.#explainer.state);
  }

  /** Lists the pods of a node, or the first 1,000 of the cluster for "". Sorted by name. */
  pods(node: string): readonly ListedPod[] {
    return [...this.#explainer.state.workloadEndpoints.values()]
      .filter(({ id }) => node === "" || id.hostname === node)
      .sort((a, b) => compareStrings(a.id.workload, b.id.workload))
      .slice(0, node === "" ? MAX_PODS : undefined)
      .map(({ id, endpoint }) => {
        const policies = endpoint.tiers.flatMap((tier) => [...tier.ingress_policies, ...tier.egress_policies]);
        return {
          name: id.workload,
          owner: this.#explainer.ownerOf(id),
          addresses: [...endpoint.ipv4_nets, ...endpoint.ipv6_nets].map((net) => net.replace(/\/(?:32|128)$/, "")),
          policies: [...new Set(policies.map(policyIdText))],
        };
      });
  }

  /** Lists the names of a namespace's workloads that have a pod. */
  workloads(namespace: string): readonly string[] {
    const owners = new Set(
      this.#explainer.state.workloadEndpoints.values().map(({ id }) => this.#explainer.ownerOf(id)),
    );
    return [...owners].flatMap((owner) => (owner.startsWith(`${namespace}/`) ? owner.slice(namespace.length + 1) : []));
  }

  /** Lists what policy allows to and from a namespace, or in the whole cluster for "". */
  permitted(namespace: string): PermittedTraffic {
    return listPermitted(this.#explainer, namespace);
  }

  explain(input: FlowInput): ExplainResult {
    const from = input.from.trim();
    const to = input.to.trim();
    const text: FlowText = { ...input, from, to, protocol: input.protocol.trim(), port: input.port.trim() };
    const ends = knownEnds(this.#explainer.state, this.#updates);
    const services = new Services(this.#explainer.state, ends, this.#updates);
    const targets = kubectlTargets(text, undefined, this.#explainer, services, this.#updates);
    if ("problem" in targets) return { ok: false, problem: targets.problem };
    const explanations: FlowExplanation[] = [];
    for (const target of targets.flows) {
      const parsed = parseFlow(target, ends);
      if ("problem" in parsed) return { ok: false, problem: parsed.problem };
      try {
        const flow = { ...input, from: String(target.from), to: String(target.to), port: String(target.port) };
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
    if (parsed === undefined) this.#unknownKeys++;
    else this.#updates.push({ ...parsed, value: parsed.value as Value | undefined, revision, type: updateType });
  }
}
