import { sleep } from "@bulrush/base";
import type { CalicoGroupVersion } from "@bulrush/datastore";
import { detectApiGroup } from "@bulrush/datastore/api-group";
import { isCalicoKind, isClusterKind, KIND_BY_KEY, POLICY_KINDS, type PolicyKind } from "@bulrush/model";
import { kubernetesConfig } from "@bulrush/server-runtime";
import type { Context } from "../context.ts";
import type { ClusterAccess } from "../leader/lease.ts";
import type { TaskHealth } from "../leader/task-health.ts";
import type { TyphaLink } from "../typha/typha-link.ts";
import { type PolicySource, watchPolicies } from "./policy-objects.ts";
import { StatusWriter, TICK_MS } from "./status-writer.ts";
import { typhaObserver } from "./typha-observer.ts";

const UNSTAGED_KINDS = (Object.keys(POLICY_KINDS) as PolicyKind[]).filter((kind) => !POLICY_KINDS[kind].staged);
const GROUP_POLL_MS = 10_000;

/** Writes whether each policy is enforced to its conditions, annotation or Event, until the term ends. */
export async function writeStatus(
  { config, env, datastore }: Context,
  typha: TyphaLink,
  term: ClusterAccess,
  health: TaskHealth,
): Promise<void> {
  const { clock, signal, warn } = term;
  const report = (denial: string | undefined): void => health.report(denial);
  const writer = new StatusWriter({ clock, warn, report, observe: typhaObserver(typha, warn) });
  for (const source of kubernetesSources(config.PolicyStatus === "annotations"))
    void watchPolicies(term, source, writer);
  void watchCalicoPolicies(term, kubernetesConfig(env, datastore).apiGroup, writer);
  while (!signal.aborted) await Promise.all([writer.tick(), sleep(clock, TICK_MS)]);
  // The next leader reports its own failures.
  health.report(undefined);
}

/** Watches Calico's policies in the API group in use, also after a migration. Never rejects. */
async function watchCalicoPolicies(
  term: ClusterAccess,
  configured: CalicoGroupVersion | undefined,
  writer: StatusWriter,
): Promise<void> {
  const { transport, clock, signal, warn } = term;
  let previous: CalicoGroupVersion | undefined;
  let watches = new AbortController();
  while (!signal.aborted) {
    try {
      const group = configured ?? (await detectApiGroup(transport, { previous, signal })).group;
      if (group !== undefined && group !== previous) {
        previous = group;
        watches.abort();
        watches = new AbortController();
        const access = { ...term, signal: AbortSignal.any([signal, watches.signal]) };
        for (const kind of UNSTAGED_KINDS.filter(isCalicoKind))
          void watchPolicies(access, { kind, apiVersions: [group], target: "event" }, writer);
      }
    } catch (error) {
      if (!signal.aborted) warn(error);
    }
    await sleep(clock, GROUP_POLL_MS, signal).catch(() => {});
  }
}

function kubernetesSources(annotates: boolean): PolicySource[] {
  return UNSTAGED_KINDS.filter((kind) => !isCalicoKind(kind)).map((kind) => {
    const { apiVersion, apiVersions = [apiVersion] } = KIND_BY_KEY[kind];
    return { kind, apiVersions, target: isClusterKind(kind) ? "condition" : annotates ? "annotation" : "event" };
  });
}
