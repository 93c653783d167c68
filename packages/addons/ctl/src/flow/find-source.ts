import { getOrInsert } from "@bulrush/base";
import type { SourcedResource } from "@bulrush/convert";
import type { FlowVerdict, HostVerdict, SideVerdict } from "@bulrush/verdict";
import { DatastoreError } from "@bulrush/datastore";
import { type Direction, isPolicyKind, KIND_BY_KEY } from "@bulrush/model";
import type { NodeProblem } from "@bulrush/proto";
import type { Arguments } from "../cli/command.ts";
import type { CommandIo } from "../cli/io.ts";
import type { Unread } from "../cluster/access.ts";
import type { EvaluatedState } from "../input/cluster-state.ts";
import { withWriter } from "../store/with-writer.ts";
import { type RuleSource, sourcedRules, policyIdOf, positionOf } from "./rule-source.ts";

/** Maximum number of isolating policies that are looked up. */
const MAX_LOCATED = 10;

/** The verdict on one side of a flow (egress or ingress), with the manifest locations of its cause. */
export type Sourced<S> = S & {
  /** The location of the deciding rule. */
  readonly source?: RuleSource;
  /** The locations of the policies of `isolatedBy` that come from a file. */
  readonly isolatedAt?: readonly (RuleSource & { readonly policy: string })[];
};

export interface SourcedVerdict extends Omit<FlowVerdict, "egress" | "ingress" | "hosts"> {
  /**
   * Problems on the node, such as an unprotected or blocked pod, that can affect the flow. Set only with --agent or
   * --live.
   */
  readonly problems?: readonly NodeProblem[];
  /** Set if the verdict ignores a part of the cluster. */
  readonly unread?: Unread;
  /** Whether an address of the flow may belong to that part. */
  readonly isUnknown?: boolean;
  /** Why the source cannot resolve the name of the destination, if policy denies its DNS queries. */
  readonly unresolvable?: string;
  readonly egress?: Sourced<SideVerdict>;
  readonly ingress?: Sourced<SideVerdict>;
  readonly hosts?: readonly Sourced<HostVerdict>[];
}

/** Looks up a policy by its ID. Returns undefined if the policy is missing or cannot be read. */
export type PolicyReader = (policy: string) => Promise<SourcedResource | undefined>;

/** Returns a reader of the manifests, of which the first duplicate wins, or with --live of the datastore. */
export function policyReader({ resources }: EvaluatedState, args: Arguments, io: CommandIo): PolicyReader {
  if (!args.has("live")) return async (policy) => resources.find((manifest) => policyIdOf(manifest) === policy);
  const stored = new Map<string, ReturnType<PolicyReader>>();
  return (policy) => getOrInsert(stored, policy, () => readStored(policy, io));
}

/** Ignores datastore errors, because the policy is needed only to show where a rule is defined. */
async function readStored(policy: string, io: CommandIo): Promise<SourcedResource | undefined> {
  // A policy ID is KIND/NAME or KIND/NAMESPACE/NAME.
  const [kind = "", ...rest] = policy.split("/");
  if (!isPolicyKind(kind)) return undefined;
  const [name = "", namespace = ""] = rest.toReversed();
  const id = { apiVersion: KIND_BY_KEY[kind].apiVersion, kind: KIND_BY_KEY[kind].kind, namespace, name };
  try {
    return await withWriter(io, (writer, signal) => writer.get(id, signal));
  } catch (error) {
    if (!(error instanceof DatastoreError)) throw error;
    return undefined;
  }
}

/** Adds the location of each deciding rule and isolating policy to a verdict. */
export async function withSources(verdict: FlowVerdict, read: PolicyReader): Promise<SourcedVerdict> {
  const { egress, ingress, hosts } = verdict;
  return {
    ...verdict,
    ...(egress && { egress: await locateSide(egress, "egress", read) }),
    ...(ingress && { ingress: await locateSide(ingress, "ingress", read) }),
    ...(hosts && { hosts: await Promise.all(hosts.map((host) => locateSide(host, host.direction, read))) }),
  };
}

async function locateSide<S extends SideVerdict | HostVerdict>(
  side: S,
  direction: Direction,
  read: PolicyReader,
): Promise<Sourced<S>> {
  const isolatedAt = [];
  for (const policy of side.isolatedBy?.slice(0, MAX_LOCATED) ?? []) {
    const isolating = await read(policy);
    if (isolating?.source === undefined) continue;
    isolatedAt.push({ policy, ...positionOf(isolating.source), field: "spec.podSelector" });
  }
  const manifest = side.rule === null ? undefined : await read(side.policy);
  const rules = manifest === undefined ? [] : sourcedRules(manifest);
  const source = rules.find((candidate) => candidate.direction === direction && candidate.rule === side.rule)?.source;
  return { ...side, ...(source && { source }), ...(isolatedAt.length > 0 && { isolatedAt }) };
}
