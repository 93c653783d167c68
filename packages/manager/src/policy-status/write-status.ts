import { sleep } from "@bulrush/base";
import {
  CALICO_CRD_V1,
  CALICO_V3,
  isCalicoKind,
  isClusterKind,
  KIND_BY_KEY,
  POLICY_KINDS,
  type PolicyKind,
} from "@bulrush/model";
import { kubernetesConfig } from "@bulrush/server";
import type { Context } from "../context.ts";
import type { ClusterAccess } from "../leader/lease.ts";
import type { TyphaLink } from "../typha/typha-link.ts";
import { type PolicySource, watchPolicies } from "./policy-objects.ts";
import { StatusWriter, TICK_MS } from "./status-writer.ts";
import { typhaObserver } from "./typha-observer.ts";

/** Writes whether each policy is enforced to its conditions, annotation or Event, until the term ends. */
export async function writeStatus(
  { config, env, datastore }: Context,
  typha: TyphaLink,
  term: ClusterAccess,
): Promise<void> {
  const { clock, signal, warn } = term;
  const writer = new StatusWriter({ clock, warn, observe: typhaObserver(typha, warn) });
  for (const source of policySources(kubernetesConfig(env, datastore).apiGroup, config.PolicyStatus === "annotations"))
    void watchPolicies(term, source, writer);
  while (!signal.aborted) await Promise.all([writer.tick(), sleep(clock, TICK_MS)]);
}

function policySources(calicoGroup: string | undefined, annotates: boolean): PolicySource[] {
  const kinds = (Object.keys(POLICY_KINDS) as PolicyKind[]).filter((kind) => !POLICY_KINDS[kind].staged);
  return kinds.map((kind) => {
    if (isCalicoKind(kind))
      return { kind, apiVersions: calicoGroup ? [calicoGroup] : [CALICO_CRD_V1, CALICO_V3], target: "event" };
    const { apiVersion, apiVersions = [apiVersion] } = KIND_BY_KEY[kind];
    return { kind, apiVersions, target: isClusterKind(kind) ? "condition" : annotates ? "annotation" : "event" };
  });
}
