import { convertResources } from "@bulrush/convert";
import { CALICO_V3, type Policy, type Resource, ROLLBACK_ANNOTATIONS, sameValue, type Update } from "@bulrush/model";
import type { FlowPeer, RecordedFlow } from "@bulrush/proto/flows";
import { Replayer } from "../replay/replayer.ts";
import { objectAt } from "../repository/object-at.ts";
import { DRAFT_LABEL, type DraftPolicy, selectorField } from "./policy-yaml.ts";
import type { KnownState } from "./surroundings.ts";

/** The drafts that have been applied in the namespace, and the policies around them. */
export class EarlierDraft {
  /** The drafts that are in effect. */
  readonly #drafts: ReadonlyMap<Resource, Update>;
  /** The policies whose names are in use. A draft whose creation was reverted frees its name. */
  readonly taken: readonly Resource[];
  /** The state without the drafts. */
  readonly others: readonly Update[];
  readonly current: Replayer;
  readonly #alone: Replayer;
  readonly #without: Replayer;

  constructor(namespace: string, state: KnownState) {
    const policies = state.resources.filter(
      ({ resource: { kind, metadata } }) => kind.endsWith("Policy") && metadata.namespace === namespace,
    );
    const byPath = new Map(state.updates.map((update) => [update.path, update]));
    this.#drafts = new Map(
      policies
        .filter(({ resource }) => isDraft(resource))
        .flatMap((entry) =>
          convertResources([entry])
            .updates.flatMap(({ key, path }) => (key.type === "Policy" && byPath.get(path)) || [])
            .map((update) => [entry.resource, update] as const),
        ),
    );
    this.taken = policies.map(({ resource }) => resource).filter((each) => !isDraft(each) || this.#drafts.has(each));
    const own = new Set(this.#drafts.values());
    this.others = state.updates.filter((update) => !own.has(update));
    this.current = new Replayer(state);
    this.#without = own.size === 0 ? this.current : new Replayer({ updates: this.others });
    this.#alone = new Replayer({
      updates: state.updates.filter((each) => each.key.type !== "Policy" || own.has(each)),
    });
  }

  /** Returns the names of the drafts that will be reverted unless they are confirmed. */
  pending(): string[] {
    const all = Array.from(this.#drafts.keys(), ({ metadata }) => metadata);
    return all.filter(({ annotations }) => annotations?.[ROLLBACK_ANNOTATIONS.deadline]).map(({ name }) => name);
  }

  /** Returns the draft of a policy's kind that has its name and selects `pods`, or else has its selector. */
  find(policy: DraftPolicy, pods: readonly FlowPeer[]): Resource | undefined {
    const [field, selector] = selectorField(policy);
    const ofKind = [...this.#drafts].filter(
      ([{ apiVersion }]) => (apiVersion === CALICO_V3) === (policy.kind === "calico"),
    );
    const namesake = ofKind.find(
      ([{ metadata }, { value }]) =>
        metadata.name.replace(/-bulrush$/, "") === policy.name &&
        pods.every((pod) => this.current.maySelect((value as Policy).selector, pod)),
    );
    return (namesake ?? ofKind.find(([{ spec }]) => sameValue(objectAt(spec)[field], selector)))?.[0];
  }

  isDenied(flow: RecordedFlow): boolean {
    return this.current.replay(flow).verdict === "deny";
  }

  /** Returns whether a flow is denied now, and would be without the drafts. */
  isDeniedByOthers(flow: RecordedFlow): boolean {
    return this.isDenied(flow) && this.#without.replay(flow).verdict === "deny";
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
    const { verdict, matches } = this.#alone.replay(flow);
    return verdict === "allow" && (isDrafted || matches.some(({ policy }) => this.#alone.state.policies.has(policy)));
  }
}

/** Returns whether only the namespace of one end of a flow is known. */
function hasHiddenPeer({ source, destination }: RecordedFlow): boolean {
  return [source, destination].some(({ kind, labels }) => kind === "hidden" && labels === undefined);
}

/** Returns whether a resource is a policy that `suggest` drafted. */
export function isDraft({ kind, metadata }: Resource): boolean {
  return kind === "NetworkPolicy" && metadata.labels?.[DRAFT_LABEL.key] === DRAFT_LABEL.value;
}
