import type { ManifestResource } from "@bulrush/convert";
import { isObject } from "@bulrush/model";
import { tryParseSelector } from "@bulrush/selector";
import { objectAt } from "../../repository/object-at.ts";
import type { LintContext } from "../context.ts";
import { coversDirection, DIRECTIONS, type KnownPolicy, listInField } from "../policy-view.ts";
import type { Warning } from "../warning.ts";

/** Warns about host endpoint configurations that can lock out operators or agents. */
export function* hostWarnings({ resources, knownPolicies, inventory }: LintContext): Iterable<Warning> {
  const endpoints = resources.filter(({ resource }) => resource.kind === "HostEndpoint");
  if (!inventory.members.some(({ kind }) => kind === "host")) return;
  for (const entry of endpoints) yield* closedWarnings(entry, knownPolicies);
  for (const entry of resources) if (entry.resource.kind === "FelixConfiguration") yield* failsafeWarnings(entry);
}

/** Warns if a host endpoint has no profile and no policy for a direction, which denies that direction by default. */
function* closedWarnings(entry: ManifestResource, policies: readonly KnownPolicy[]): Iterable<Warning> {
  const { spec, metadata } = entry.resource;
  if (listInField(spec, "profiles").length > 0) return;
  const labels = new Map(Object.entries(metadata.labels ?? {}));
  const selectingPolicies = policies.filter(({ isStaged, key, v1 }) => {
    const parsed = tryParseSelector(v1.selector);
    return !isStaged && key.namespace === "" && parsed.ok && parsed.selector.evaluate(labels);
  });
  const closed = DIRECTIONS.filter((direction) => !selectingPolicies.some(({ v1 }) => coversDirection(v1, direction)));
  if (closed.length === 0) return;
  const traffic = closed.length === 2 ? "traffic" : closed[0];
  const message = `This host endpoint has no profile and no policy for its ${traffic}, so all host ${traffic} on the interface is denied except on failsafe ports`;
  yield { code: "closed-host-endpoint", entry, path: ["spec"], message };
}

/** Failsafe ports needed to recover from a bad policy: SSH for operators and Typha for agents. */
const RECOVERY_PORTS = [
  { name: "failsafeInboundHostPorts", port: 22, risk: "a policy can block SSH (TCP 22)" },
  {
    name: "failsafeOutboundHostPorts",
    port: 5473,
    risk: "a policy can cut agents off from Typha (TCP 5473), so that they cannot receive a fix",
  },
] as const;

function* failsafeWarnings(entry: ManifestResource): Iterable<Warning> {
  for (const { name, port, risk } of RECOVERY_PORTS) {
    const list = objectAt(entry.resource.spec)[name];
    if (!Array.isArray(list) || list.filter(isObject).some((it) => isTcp(it["protocol"]) && it["port"] === port))
      continue;
    yield { code: "failsafe-port-missing", entry, path: ["spec", name], message: `With host endpoints, ${risk}` };
  }
}

function isTcp(protocol: unknown): boolean {
  return protocol === undefined || (typeof protocol === "string" && protocol.toLowerCase() === "tcp") || protocol === 6;
}
