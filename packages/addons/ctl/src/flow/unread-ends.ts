/** Makes `explain` say what it cannot know if the user may read only a part of the cluster. */
import { type Flow, type FlowText, qualifiedEnd } from "@bulrush/verdict";
import { type Unread, unreadText } from "../cluster/access.ts";
import type { SourcedVerdict } from "./find-source.ts";

const ADVICE = '"bulrushctl flows" shows the verdicts that the nodes recorded';
/** Matches `shop/web`, `service:shop/web` and `web.shop.svc`. */
const NAMESPACE_OF_END = /^(?:service:)?([a-z0-9-]+)\/|\.([a-z0-9-]+)\.svc(?:\.|$)/;

/** Matches `web.shop` and `pg-0.pg.shop`. A pod's search path tries such a name in the cluster first. */
const SHORT_NAME = /^[a-z][a-z0-9-]*(?:\.[a-z][a-z0-9-]*){1,2}$/;

/** Returns the namespaces that the ends of a flow name explicitly. */
export function namedNamespaces({ from, to }: FlowText): string[] {
  return [from, to].flatMap((end) => {
    const match = NAMESPACE_OF_END.exec(String(qualifiedEnd(end, "", () => false)));
    return match?.[1] ?? match?.[2] ?? [];
  });
}

/** Returns why a flow cannot be evaluated if it names something that the user may not read, whether or not that exists. */
export function unreadEndProblem(flow: FlowText, unread: Unread | undefined): string | undefined {
  if (unread === undefined) return undefined;
  const hidden = namedNamespaces(flow).find((namespace) => unread.outside?.includes(namespace) === false);
  if (hidden !== undefined)
    return `The verdict is unknown: it needs the right to list pods and networkpolicies in namespace ${hidden}. ${ADVICE}`;
  const namesNode = [flow.from, flow.to].some((end) => /^(?:node[:/]|hostendpoint:)/.test(String(end)));
  if (namesNode && unread.kinds.includes("Node"))
    return `The verdict is unknown: it needs the right to list nodes. ${ADVICE}`;
  return undefined;
}

/** Marks a verdict as partial, and as unknown if an address or a name may belong to something that was not read. */
export function withUnread(verdict: SourcedVerdict, flow: Flow & FlowText, unread: Unread | undefined): SourcedVerdict {
  if (unread === undefined) return verdict;
  const hasForeignAddress =
    ("address" in flow.source && verdict.egress === undefined) ||
    ("address" in flow.destination && verdict.ingress === undefined);
  const note = `the effect of other policies is unknown, because ${unreadText(unread)}. ${ADVICE}`;
  const mayBeService = verdict.ingress === undefined && SHORT_NAME.test(String(flow.to));
  const isUnknown = (hasForeignAddress || mayBeService) && unread.outside !== undefined;
  return { ...verdict, unread, isUnknown, notes: [...(verdict.notes ?? []), note] };
}
