import type { FlowVerdict, HostVerdict, SideVerdict } from "@bulrush/verdict";
import { DatastoreError } from "@bulrush/datastore";
import type { ResourceId } from "@bulrush/convert";
import { isPolicyKind, KIND_BY_KEY, lookupKind } from "@bulrush/model";
import type { NodeProblem } from "@bulrush/proto";
import type { CommandIo } from "../cli/io.ts";
import type { ClusterState } from "../input/cluster-state.ts";
import { withWriter } from "../store/with-writer.ts";
import { type RuleSource, sourcedRules, type PolicyManifest, positionOf } from "./rule-source.ts";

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
  readonly egress?: Sourced<SideVerdict>;
  readonly ingress?: Sourced<SideVerdict>;
  readonly hosts?: readonly Sourced<HostVerdict>[];
}

/** Looks up a policy's source resource by ID. Returns undefined if the policy is missing or cannot be read. */
export type PolicyReader = (id: ResourceId) => Promise<PolicyManifest | undefined>;

/** Returns a policy reader backed by manifests. The first definition of a duplicate policy wins. */
export function manifestReader({ resources }: Pick<ClusterState, "resources">): PolicyReader {
  return (id) => {
    const found = resources.find(
      ({ resource: { apiVersion, kind, metadata } }) =>
        lookupKind(apiVersion, kind)?.apiVersion === id.apiVersion &&
        kind === id.kind &&
        metadata.name === id.name &&
        (metadata.namespace ?? "") === id.namespace,
    );
    return Promise.resolve(found);
  };
}

/**
 * Returns a function that reads a policy from the datastore. It ignores datastore errors, because the policy is needed
 * only to show where a rule is defined.
 */
export function storeReader(io: CommandIo): PolicyReader {
  return async (id) => {
    try {
      return await withWriter(io, (writer, signal) => writer.get(id, signal));
    } catch (error) {
      if (!(error instanceof DatastoreError)) throw error;
      return undefined;
    }
  };
}

/** Adds the location of each deciding rule and isolating policy to the verdicts, reading each policy at most once. */
export async function withSources(
  verdicts: readonly FlowVerdict[],
  read: PolicyReader,
): Promise<readonly SourcedVerdict[]> {
  const manifests = new Map<string, PolicyManifest | undefined>();
  const manifestOf = async (policy: string): Promise<PolicyManifest | undefined> => {
    const id = policyIdOf(policy);
    if (id !== undefined && !manifests.has(policy)) manifests.set(policy, await read(id));
    return manifests.get(policy);
  };
  const addSource = async <S extends SideVerdict | HostVerdict>(
    side: S,
    direction: "ingress" | "egress",
  ): Promise<Sourced<S>> => {
    const isolatedAt = [];
    for (const policy of side.isolatedBy?.slice(0, MAX_LOCATED) ?? []) {
      const position = (await manifestOf(policy))?.source;
      if (position !== undefined) isolatedAt.push({ policy, ...positionOf(position), field: "spec.podSelector" });
    }
    const manifest = side.rule === null ? undefined : await manifestOf(side.policy);
    const rules = manifest === undefined ? [] : sourcedRules(manifest);
    const source = rules.find((candidate) => candidate.direction === direction && candidate.rule === side.rule)?.source;
    return { ...side, ...(source && { source }), ...(isolatedAt.length > 0 && { isolatedAt }) };
  };
  const out: SourcedVerdict[] = [];
  for (const { egress, ingress, hosts, ...rest } of verdicts) {
    const hostVerdicts: Sourced<HostVerdict>[] = [];
    for (const host of hosts ?? []) hostVerdicts.push(await addSource(host, host.direction));
    out.push({
      ...rest,
      ...(egress !== undefined && { egress: await addSource(egress, "egress") }),
      ...(ingress !== undefined && { ingress: await addSource(ingress, "ingress") }),
      ...(hosts !== undefined && { hosts: hostVerdicts }),
    });
  }
  return out;
}

/** Parses `kind/namespace/name` or `kind/name` into a policy's resource ID. Returns undefined for other text. */
function policyIdOf(text: string): ResourceId | undefined {
  const [kind = "", ...rest] = text.split("/");
  if (!isPolicyKind(kind) || rest.length < 1 || rest.length > 2) return undefined;
  const [name = "", namespace = ""] = rest.toReversed();
  const facts = KIND_BY_KEY[kind];
  return { apiVersion: facts.apiVersion, kind: facts.kind, namespace, name };
}
