import type { Statement } from "@bulrush/nftables";
import type { DropName } from "@bulrush/verdict";
import { COUNTER, DROP, verdict } from "./statements.ts";

/**
 * Returns the statements that end the rule of a built-in drop. Every drop that is not a policy's verdict uses it.
 *
 * @param action The statements that stop the packet, if it is not simply dropped, such as those of `deny()`.
 */
export function dropAs(_name: DropName, action: readonly Statement[] = [COUNTER, verdict(DROP)]): readonly Statement[] {
  return action;
}
