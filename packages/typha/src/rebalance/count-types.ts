import { addCount } from "@bulrush/base";
import type { BalancedStream } from "./balancer-options.ts";

/** Counts the distinct nodes that have a stream of each type. */
export function countNodeTypes(streams: readonly BalancedStream[]): Record<string, number> {
  const byType = Map.groupBy(
    streams.filter(({ node }) => node !== undefined),
    ({ type }) => type,
  );
  return Object.fromEntries([...byType].map(([type, group]) => [type, new Set(group.map(({ node }) => node)).size]));
}

/** Counts the streams of each type. */
export function countTypes(streams: readonly { readonly type: string | undefined }[]): Map<string, number> {
  const counts = new Map<string, number>();
  for (const { type } of streams) if (type !== undefined) addCount(counts, type, 1);
  return counts;
}
