import type { Family } from "@bulrush/ip";
import type { ConntrackFlow } from "@bulrush/netlink";
import type { FlowAccess } from "../../kernel/kernel.ts";
import { isOpenConnection, isPickedUp, isReversibleUdp } from "../flow-evaluation/connection-state.ts";
import type { ControlServers } from "./control-servers.ts";

/** The number of connections of each kind whose verdicts are examined for a report. The rules keep any number. */
const MAX_EXAMPLES = 1000;
/** Conntrack status bit IPS_OFFLOAD. */
const OFFLOADED = 0x4000;

/** The connections that can outlive a denial, as one walk of the conntrack table found them. */
export interface Survey {
  /** The elements of `LISTS.pickedUp`. */
  readonly pickedUp: Readonly<Record<Family, readonly string[]>>;
  /** Whether conntrack may have recorded any connection in reverse. */
  readonly hasReversible: boolean;
  readonly examples: Readonly<Record<"control" | "pickedUp" | "offloaded", readonly ConntrackFlow[]>>;
}

/** Throws a NetlinkError. */
export function takeSurvey(conntrack: Pick<FlowAccess, "forEachFlow">, servers: ControlServers): Survey {
  const pickedUp: Record<Family, string[]> = { 4: [], 6: [] };
  const examples: Record<keyof Survey["examples"], ConntrackFlow[]> = { control: [], pickedUp: [], offloaded: [] };
  let hasReversible = false;
  conntrack.forEachFlow((flow) => {
    const note = (list: ConntrackFlow[]): void => {
      if (list.length < MAX_EXAMPLES) list.push(flow);
    };
    const { family, original, reply } = flow;
    hasReversible ||= isPickedUp(flow) || isReversibleUdp(flow);
    if (isPickedUp(flow)) {
      pickedUp[family].push(["tcp", original.source, original.sourcePort, reply.source, reply.sourcePort].join(" . "));
      note(examples.pickedUp);
    }
    if (flow.tcp !== undefined && isOpenConnection(flow) && servers.roleOf(flow) !== undefined) note(examples.control);
    if ((flow.status & OFFLOADED) !== 0) note(examples.offloaded);
  });
  return { pickedUp, hasReversible, examples };
}
