import type { RouteOperation, WireguardChange } from "@bulrush/netlink";
import { deviceDrift } from "../../kernel/device-drift.ts";
import type { DriftItem } from "../../api/drift-report.ts";

/** The changes that bring a WireGuard device, its routing table and its rule to the desired state. */
export interface WireguardRepair {
  readonly operations: readonly RouteOperation[];
  readonly changes: readonly WireguardChange[];
  readonly isThreadingChanged: boolean;
}

/** Summarizes a WireGuard repair as one drift item, or returns an empty list if nothing differed. */
export function wireguardDrift(
  name: string,
  { changes, isThreadingChanged, operations }: WireguardRepair,
): DriftItem[] {
  const [item] = deviceDrift(name, operations);
  if (item !== undefined && item.state !== "changed") return [item];
  const details = item === undefined ? [] : [item.detail];
  if (changes.some(({ privateKey }) => privateKey !== undefined)) details.push("no key");
  if (changes.some(({ port }) => port !== undefined)) details.push("port");
  if (changes.some(({ mark }) => mark !== undefined)) details.push("mark");
  const peers = new Set(changes.flatMap((change) => change.peers ?? []).map(({ publicKey }) => publicKey));
  const destinations = new Set(
    operations.flatMap((operation) =>
      operation.kind === "replace-route" || operation.kind === "delete-route" ? [operation.route.destination] : [],
    ),
  );
  if (peers.size > 0) details.push(`${peers.size} of its peers`);
  if (destinations.size > 0) details.push(`${destinations.size} of its routes`);
  if (operations.some(({ kind }) => kind === "add-rule")) details.push("rule missing");
  if (operations.some(({ kind }) => kind === "delete-rule")) details.push("rule unknown");
  if (isThreadingChanged) details.push("threaded NAPI");
  return details.length === 0 ? [] : [{ kind: "device", name, state: "changed", detail: details.join(", ") }];
}
