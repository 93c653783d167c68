import { type FieldPath, isClusterKind } from "@bulrush/model";
import { objectAt } from "../../repository/object-at.ts";
import type { LintContext } from "../context.ts";
import { listInField, type PolicyView, type RuleView } from "../policy-view.ts";
import type { Warning } from "../warning.ts";

interface NamedPort {
  readonly path: FieldPath;
  readonly name: string;
  /** Lowercase protocol name, or "" for any protocol. */
  readonly protocol: string;
}

/** Warns about named ports that no pod or endpoint defines. */
export function* portNameWarnings({ policies, inventory }: LintContext): Iterable<Warning> {
  if (!inventory.hasEndpoints) return;
  const has = (members: typeof inventory.members, { name, protocol }: NamedPort): boolean =>
    members.some(({ ports }) =>
      ports.some((port) => port.name === name && (protocol === "" || port.protocol === protocol)),
    );
  for (const policy of policies) {
    for (const { direction, rules } of policy.directions) {
      for (const port of rules.flatMap((rule) => namedPorts(policy, rule))) {
        if (has(inventory.members, port)) continue;
        // The port may belong to a destination that is not in the manifests.
        const destinations =
          direction === "ingress"
            ? [policy.v1.selector]
            : policy.v1.outbound_rules.flatMap(
                (rule) => (rule.dst_ports?.includes(port.name) && rule.dst_selector) || [],
              );
        if (
          !destinations.some((selector) => inventory.select(selector)?.size || inventory.matchesHostNetwork(selector))
        )
          continue;
        const kind = port.protocol === "" ? "" : ` ${port.protocol.toUpperCase()}`;
        const reason = has(inventory.hostNetwork, port)
          ? "only host-network pods have"
          : `no pod in ${inventory.place} has`;
        const message = `The named port matches no traffic: ${reason} a${kind} port named "${port.name}"`;
        yield { code: "unknown-port-name", entry: policy.entry, path: port.path, message };
      }
    }
  }
}

function namedPorts({ key, isCalico }: PolicyView, { path, original }: RuleView): readonly NamedPort[] {
  if (isCalico) {
    const protocol = typeof original["protocol"] === "string" ? original["protocol"].toLowerCase() : "";
    return ["source", "destination"].flatMap((side) =>
      listInField(original[side], "ports").flatMap((port, i) => named([...path, side, "ports", i], port, protocol)),
    );
  }
  if (isClusterKind(key.kind)) {
    const [list, field] =
      key.kind === "KubernetesClusterNetworkPolicy" ? ["protocols", "destinationNamedPort"] : ["ports", "namedPort"];
    return listInField(original, list).flatMap((item, i) =>
      named([...path, list, i, field], objectAt(item)[field], ""),
    );
  }
  return listInField(original, "ports").flatMap((item, i) => {
    const { port, protocol } = objectAt(item);
    return named([...path, "ports", i, "port"], port, typeof protocol === "string" ? protocol.toLowerCase() : "tcp");
  });
}

function named(path: FieldPath, port: unknown, protocol: string): readonly NamedPort[] {
  return typeof port === "string" && /[a-z]/i.test(port) ? [{ path, name: port, protocol }] : [];
}
