import type { ClientsSummary } from "../processes/clients.ts";
import type { Stack } from "../processes/stack.ts";
import type { Result } from "../row.ts";

/** What Typha logs when it ends a connection itself. It logs at most 30 warnings of each kind per minute. */
const TYPHA_MESSAGES: ReadonlySet<unknown> = new Set([
  "Client rejected",
  "Disconnecting client",
  "Aborted client connection",
  "Shedding client to another replica",
]);

/**
 * Returns a function that explains the disconnects of a summary, with the clients' reasons and those that Typha has
 * logged since this call. The clients' longest stall shows whether they had the CPU time to answer.
 */
export function watchDisconnects(stack: Stack): (summary: ClientsSummary) => Result[] {
  const firstRecord = stack.log("typha").length;
  return ({ reasons, longestStallSeconds }) => {
    const records = stack.log("typha").slice(firstRecord);
    const endings = records.filter(({ msg }) => TYPHA_MESSAGES.has(msg));
    const results: Result[] = [{ metric: "longest stall of the clients", value: longestStallSeconds, unit: "s" }];
    for (const [reason, value] of Object.entries(reasons))
      results.push({ metric: `disconnects that clients saw (${reason})`, value, unit: "" });
    for (const [cause, group] of Map.groupBy(endings, ({ msg, code, reason }) => [msg, code ?? reason].join(": ")))
      results.push({ metric: `disconnects that Typha logged (${cause})`, value: group.length, unit: "" });
    return results;
  };
}
