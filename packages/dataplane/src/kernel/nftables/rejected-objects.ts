import type { CodedError } from "@bulrush/base";
import { NftError } from "@bulrush/nftables";
import type { DesiredTable } from "./desired-table.ts";
import { chainKey, type ObjectKey, setKey } from "./references.ts";
import { standbyName } from "./table-swap.ts";

/** Returns the table's chains and sets whose contents the kernel rejected, each with the reason. */
export function rejectedObjects(error: CodedError, table: DesiredTable, isRebuild: boolean): Map<ObjectKey, string> {
  const reasons = new Map<ObjectKey, string>();
  for (const { errnoName, operation } of failuresIn(table, error)) {
    const [kind, , , name = ""] = operation.split(" ");
    // If the kernel rejected the table itself, do not report any of its chains or sets as rejected.
    if (kind === "add-table") return new Map();
    // ENOENT usually means that another process has just deleted an nftables object. While a table is rebuilt from
    // scratch, it means that a kernel module is missing.
    if (errnoName === "ENOENT" && !isRebuild) continue;
    const reason = `The kernel rejected ${operation}: ${errnoName}`;
    if (kind === "add-rule") reasons.set(chainKey(name), reason);
    else if (kind === "add-set" || kind === "add-elements") reasons.set(setKey(name), reason);
  }
  return reasons;
}

/** Returns the rejected operations on a table or its standby copy, such as "add-chain arp calico-arp cali-OUTPUT". */
export function failuresIn(table: DesiredTable, error: CodedError): NftError["failures"] {
  return (error instanceof NftError ? error.failures : []).filter(({ operation }) => {
    const [, family, name] = operation.split(" ");
    return family === table.family && (name === table.name || name === standbyName(table.name));
  });
}
