/** Resolves the names that users know from kubectl, for `bulrushctl explain` and the console alike. */
import { parseAddress } from "@bulrush/ip";
import { protocolNumber, type Update, type WorkloadEndpoint } from "@bulrush/model";
import type { FlowTargets, Services } from "../service/services.ts";
import type { Explainer } from "./explainer.ts";
import type { FlowText } from "./parse-flow.ts";

const WORKLOAD_TYPE =
  /^(?:po|deploy|sts|ds|rs|cj|(?:pod|deployment|statefulset|daemonset|replicaset|job|cronjob)s?)(?:\.(?:apps|batch))?$/;

/**
 * Rewrites kubectl's TYPE/NAME, such as `svc/db` or `deploy/web`, and a name without a namespace, to the forms that
 * `parseFlow` and `Services` accept. Returns any other value unchanged.
 *
 * @param isNamespace Tells whether a namespace exists. In that case, `svc/db` is the pod db in the namespace svc.
 */
export function qualifiedEnd(end: unknown, namespace: string, isNamespace: (name: string) => boolean): unknown {
  const [, type, name = ""] = /^(?:([^/:]+)\/)?([^/:]+)$/.exec(typeof end === "string" ? end : "") ?? [];
  // A name with a dot is an address or a domain name.
  if (type === undefined) return name === "" || name.includes(".") ? end : `${namespace}/${name}`;
  if (isNamespace(type)) return end;
  if (/^(?:svc|services?)$/i.test(type)) return `service:${namespace}/${name}`;
  if (/^(?:no|nodes?)$/i.test(type)) return `node:${name}`;
  return WORKLOAD_TYPE.test(type.toLowerCase()) ? `${namespace}/${name}` : end;
}

/**
 * Like `Services.targetsOf`, but also accepts the forms of {@link qualifiedEnd}, a running workload in place of one of
 * its pods, and the name of a container port.
 *
 * @param namespace The namespace that the user selected. Defaults to "default", or for `to`, to that of the source.
 */
export function kubectlTargets(
  text: FlowText,
  namespace: string | undefined,
  core: Explainer,
  services: Services,
  updates: readonly Update[],
): FlowTargets {
  const { state } = core;
  const qualify = (end: unknown, within: string): unknown =>
    qualifiedEnd(end, within, (name) => state.namespaces.has(name));
  const podOf = (end: unknown): string | undefined =>
    typeof end === "string" && /^[^:]+\//.test(end) ? core.podOf(end) : undefined;
  const source = qualify(text.from, namespace ?? "default");
  // Without -n, a name that "default" does not have more likely lacks its namespace, which `parseFlow` says.
  const from = podOf(source) ?? (namespace === undefined && !String(text.from).includes("/") ? text.from : source);
  const destination = qualify(text.to, namespace ?? podOf(from)?.split("/")[0] ?? "default");
  const pod = podOf(destination);
  if (destination !== text.to && !String(text.to).includes("/")) {
    // A name alone is a pod, unless only a Service has it, or a Service of that name translates the port.
    const byService = services.targetsOf({ ...text, from, to: `service:${String(destination)}` });
    const isTranslated = "flows" in byService && byService.flows.some(({ port }) => String(port) !== String(text.port));
    if (isTranslated || (pod === undefined && state.services.has(String(destination)))) return byService;
    // Without -n, the name can also be one that the source looks up.
    if (pod === undefined && namespace === undefined) return services.targetsOf({ ...text, from });
  }
  const flow = { ...text, from, to: pod ?? destination };
  const target =
    pod ??
    (typeof flow.to === "string" && parseAddress(flow.to)
      ? state.endpointsWithAddress(flow.to)[0]?.id.workload
      : undefined);
  if (target === undefined || typeof text.port !== "string" || !/[a-z]/i.test(text.port))
    return services.targetsOf(flow);
  return withNamedPort(flow, target, updates);
}

function withNamedPort(flow: FlowText, pod: string, updates: readonly Update[]): FlowTargets {
  const ports = updates.flatMap(({ key, value }) =>
    key.type === "WorkloadEndpoint" && key.workload === pod
      ? ((value as WorkloadEndpoint | undefined)?.ports ?? [])
      : [],
  );
  const wanted = Number(flow.protocol) || protocolNumber(String(flow.protocol).toLowerCase());
  const found = ports.find(({ name, protocol }) => name === flow.port && protocolNumber(protocol) === wanted);
  if (found !== undefined) return { flows: [{ ...flow, port: found.port }] };
  const known = ports.map(({ name, protocol, port }) => `${String(protocol).toUpperCase()} ${port} (${name})`);
  return {
    problem: `Pod "${pod}" has no ${String(flow.protocol).toUpperCase()} port named "${String(flow.port)}"; it has ${known.join(", ") || "no named ports"}`,
  };
}
