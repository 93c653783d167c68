/**
 * A drafted Allow rule overrides every Deny rule that comes after it. This module finds the connections that a Deny rule
 * closes today. It uses the pods' current labels, because a pod may have been quarantined since it was recorded.
 */
import { compareStrings, getOrInsert } from "@bulrush/base";
import type { Policy, StringMap, Update, WorkloadEndpoint } from "@bulrush/model";
import { type FlowPeer, peerName, type RecordedFlow } from "@bulrush/proto/flows";
import { podOwner } from "@bulrush/verdict";
import { type Cases, inEveryCase } from "../replay/cases.ts";
import { causeOf, isDenyingStage, Replayer, type Stage } from "../replay/replayer.ts";
import { withoutDefaultDenies } from "./repair.ts";

/** A connection that a Deny rule closes and that the drafts would allow. */
export interface OpenedFlow {
  /** Has the current labels of its pods. */
  readonly flow: RecordedFlow;
  /** Names the Deny rule. */
  readonly cause: string;
}

export class DenyRules {
  readonly #updates: readonly Update[];
  readonly #current: Replayer;
  readonly #hasAny: boolean;
  readonly #labelSets: ReadonlyMap<string, ReadonlyMap<string, StringMap>>;
  #withoutDefaults: Replayer | undefined;

  constructor(updates: readonly Update[], current: Replayer) {
    this.#updates = updates;
    this.#current = current;
    const policies = updates.flatMap(({ key, value }) => (key.type === "Policy" ? (value as Policy) : []));
    const rules = policies.flatMap(({ inbound_rules, outbound_rules }) => [...inbound_rules, ...outbound_rules]);
    this.#hasAny = rules.some(({ action }) => action === "deny");
    this.#labelSets = this.#hasAny ? labelSetsByWorkload(updates, policies) : new Map();
  }

  /** Returns whether a Deny rule closes a flow for some of the pods that its workloads have now. */
  closesForSome(flow: RecordedFlow): boolean {
    return this.#betweenCurrentPods(flow).some((each) => this.#causeOf(each) !== undefined);
  }

  /** Returns whether a Deny rule closes a flow for all of the pods that its workloads have now. */
  closesForAll(flow: RecordedFlow): boolean {
    return this.#betweenCurrentPods(flow).every((each) => this.#causeOf(each) !== undefined);
  }

  /** Returns whether {@link closesForAll} holds only because labels have changed since the flow was recorded. */
  closesByNewLabels(flow: RecordedFlow): boolean {
    return this.closesForAll(flow) && this.#causeOf(flow) === undefined;
  }

  /** Returns the flows that a Deny rule closes now, and that nothing on their path denies under `updates`. */
  openedBy(updates: readonly Update[], flows: readonly RecordedFlow[]): OpenedFlow[] {
    const candidates = flows.flatMap((flow) => this.#betweenCurrentPods(flow));
    let after: Replayer | undefined;
    return candidates.flatMap((flow) => {
      const cause = this.#causeOf(flow);
      if (cause === undefined) return [];
      after ??= new Replayer({ updates });
      const replayer = after;
      const { results } = inEveryCase((cases) => replayer.stages(flow, cases).some(isDenyingStage));
      return results.includes(false) ? { flow, cause } : [];
    });
  }

  /** Names the Deny rule that certainly closes a flow, if there is one. */
  #causeOf(flow: RecordedFlow): string | undefined {
    if (!this.#hasAny) return undefined;
    const { results, isComplete } = inEveryCase((cases) => this.#denyingStage(flow, cases));
    const [first] = results;
    return isComplete && first && !results.includes(undefined) ? causeOf(first) : undefined;
  }

  #denyingStage(flow: RecordedFlow, cases: Cases): Stage | undefined {
    const denials = this.#current.stages(flow, cases).filter(isDenyingStage);
    if (denials.length === 0) return undefined;
    const byRule = denials.find(isDeniedByRule);
    if (byRule !== undefined) return byRule;
    // A default deny may hide the Deny rule of a later tier.
    this.#withoutDefaults ??= new Replayer({ updates: withoutDefaultDenies(this.#updates) });
    return this.#withoutDefaults.stages(flow, cases).find(isDeniedByRule);
  }

  #betweenCurrentPods(flow: RecordedFlow): RecordedFlow[] {
    const destinations = this.#currentPods(flow.destination);
    return this.#currentPods(flow.source).flatMap((source) =>
      destinations.map((destination) => ({ ...flow, source, destination })),
    );
  }

  /** Returns the recorded peer itself if the state has no pod of its workload. */
  #currentPods(peer: FlowPeer): FlowPeer[] {
    const labelSets = peer.kind === "workload" ? this.#labelSets.get(peerName(peer)) : undefined;
    return labelSets ? Array.from(labelSets.values(), (labels) => ({ ...peer, labels })) : [peer];
  }
}

function isDeniedByRule(stage: Stage): boolean {
  return isDenyingStage(stage) && stage.result.rule !== null;
}

/** Returns the label sets of each workload's pods. Those that no policy can tell apart count as one. */
function labelSetsByWorkload(
  updates: readonly Update[],
  policies: readonly Policy[],
): Map<string, Map<string, StringMap>> {
  const policyWords = new Set(JSON.stringify(policies).match(/[\w./-]+/g));
  const byWorkload = new Map<string, Map<string, StringMap>>();
  for (const { key, value } of updates) {
    if (key.type !== "WorkloadEndpoint") continue;
    const { generate_name, labels } = value as WorkloadEndpoint;
    const labelSets = getOrInsert(byWorkload, podOwner(key.workload, generate_name, labels), () => new Map());
    const selectable = [...labels].filter(([name]) => policyWords.has(name));
    selectable.sort(([a], [b]) => compareStrings(a, b));
    labelSets.set(JSON.stringify(selectable), Object.fromEntries(labels));
  }
  return byWorkload;
}
