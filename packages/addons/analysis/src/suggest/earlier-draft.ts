import { CALICO_V3, type Policy, type Resource, ROLLBACK_ANNOTATIONS, sameValue, type Update } from "@bulrush/model";
import type { FlowPeer, RecordedFlow } from "@bulrush/proto/flows";
import type { Replayer } from "../replay/replayer.ts";
import { objectAt } from "../repository/object-at.ts";
import { type AppliedPolicies, isDraft } from "./applied-policies.ts";
import { type DraftPolicy, selectorField } from "./policy-yaml.ts";

/**
 * The drafts that have been applied in a namespace. A new draft extends them, so it must tell a flow that they do not
 * allow yet from one that another policy denies.
 */
export class EarlierDraft {
  /** The drafts that are in effect. */
  readonly #drafts: ReadonlyMap<Resource, Update>;
  /** The policies whose names are in use. A draft whose creation was reverted frees its name. */
  readonly taken: readonly Resource[];
  /** The global policies, and the namespace's without the drafts. */
  readonly others: readonly Update[];
  /** Replays flows against the whole state. */
  readonly current: Replayer;
  readonly #onlyDrafts: Replayer;
  readonly #withoutDrafts: Replayer;

  constructor(namespace: string, applied: AppliedPolicies) {
    const policies = applied.resources.get(namespace) ?? [];
    const drafts = new Map<Resource, Update>();
    for (const policy of policies) {
      const stored = applied.drafts.get(policy);
      if (stored !== undefined) drafts.set(policy, stored);
    }
    this.#drafts = drafts;
    this.taken = policies.filter((each) => !isDraft(each) || drafts.has(each));
    this.others = ["", namespace].flatMap((scope) => applied.others.get(scope) ?? []);
    this.current = applied.current;
    this.#withoutDrafts = applied.withoutDrafts;
    this.#onlyDrafts = applied.onlyDrafts;
  }

  /** Returns the names of the drafts that will be reverted unless they are confirmed. */
  pending(): string[] {
    const all = Array.from(this.#drafts.keys(), ({ metadata }) => metadata);
    return all.filter(({ annotations }) => annotations?.[ROLLBACK_ANNOTATIONS.deadline]).map(({ name }) => name);
  }

  /** Returns the draft of a policy's kind that has its name and selects `pods`, or else has its selector. */
  find(policy: DraftPolicy, pods: readonly FlowPeer[]): Resource | undefined {
    const [field, selector] = selectorField(policy);
    const isCalico = policy.kind === "calico";
    const ofKind = [...this.#drafts].filter(([draft]) => (draft.apiVersion === CALICO_V3) === isCalico);
    for (const [draft, update] of ofKind) {
      const hasSameName = draft.metadata.name.replace(/-bulrush$/, "") === policy.name;
      const stored = update.value as Policy;
      if (hasSameName && pods.every((pod) => this.current.maySelect(stored.selector, pod))) return draft;
    }
    for (const [draft] of ofKind) {
      if (sameValue(objectAt(draft.spec)[field], selector)) return draft;
    }
    return undefined;
  }

  isDenied(flow: RecordedFlow): boolean {
    return this.current.replay(flow).verdict === "deny";
  }

  /** Returns whether a flow is denied now, and would be without the drafts. */
  isDeniedByOthers(flow: RecordedFlow): boolean {
    return this.isDenied(flow) && this.#withoutDrafts.replay(flow).verdict === "deny";
  }

  /**
   * Returns whether the current policies select among the pods that a hidden peer may be. A drafted rule could name only
   * the peer's namespace, and would widen theirs. None is needed, because they stay in effect beside the draft.
   */
  selectsHiddenPeer(flow: RecordedFlow): boolean {
    return hasHiddenPeer(flow) && this.current.replay(flow).verdict === "unknown";
  }

  /**
   * Returns whether the drafts need no further rule for a flow.
   *
   * @param isDrafted Whether the flow's workload has a draft, whose author may have left a direction open.
   */
  allows(flow: RecordedFlow, isDrafted: boolean): boolean {
    if (this.selectsHiddenPeer(flow)) return true;
    if (this.#drafts.size === 0) return false;
    const { verdict, matches } = this.#onlyDrafts.replay(flow);
    if (verdict !== "allow") return false;
    if (isDrafted && !this.isDenied(flow)) return true;
    return matches.some(({ policy }) => this.#onlyDrafts.state.policies.has(policy));
  }
}

/** Returns whether only the namespace of one end of a flow is known. */
function hasHiddenPeer({ source, destination }: RecordedFlow): boolean {
  return [source, destination].some(({ kind, labels }) => kind === "hidden" && labels === undefined);
}
