import type { RouteOperation } from "@bulrush/netlink";
import type { DriftItem } from "../api/drift-report.ts";

/** Describes a device's drift, based on the netlink operations that would repair it. */
export function deviceDrift(name: string, operations: readonly RouteOperation[]): DriftItem[] {
  const kinds = new Set(operations.map(({ kind }) => kind));
  const isCreated = kinds.has("add-vxlan") || kinds.has("add-link");
  const items = operations.flatMap((operation) => neighborDrift(name, operation));
  const details = [...kinds].flatMap((kind) => DETAILS[kind] ?? []);
  if (isCreated && !kinds.has("delete-link")) items.unshift({ kind: "device", name, state: "missing", detail: "" });
  else if (isCreated)
    items.unshift({ kind: "device", name, state: "changed", detail: "wrong device type or parameters" });
  else if (kinds.has("delete-link")) items.unshift({ kind: "device", name, state: "unknown", detail: "" });
  else if (details.length > 0) items.unshift({ kind: "device", name, state: "changed", detail: details.join(", ") });
  return items;
}

/** The drift description for each operation that repairs an existing device. */
const DETAILS: Partial<Readonly<Record<RouteOperation["kind"], string>>> = {
  "change-link": "MTU or state",
  "replace-address": "address missing",
  "delete-address": "address unknown",
  "replace-qdisc": "qdisc missing or changed",
  "delete-qdisc": "qdisc unknown",
  "add-redirect": "redirect filter missing",
};

function neighborDrift(device: string, operation: RouteOperation): DriftItem[] {
  if (operation.kind !== "replace-neighbor" && operation.kind !== "delete-neighbor") return [];
  const { address = "", forwarding, mac = "" } = operation.neighbor;
  return [
    {
      kind: "neighbor",
      name: `${forwarding === true ? mac : address} on ${device}`,
      state: operation.kind === "delete-neighbor" ? "unknown" : "changed",
      detail: operation.kind === "delete-neighbor" ? "" : `expected ${forwarding === true ? address : mac}`,
    },
  ];
}
