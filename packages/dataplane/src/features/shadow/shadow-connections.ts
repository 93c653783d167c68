import { setImmediate } from "node:timers/promises";
import { type ConntrackConnection, type Flow, openConntrack, openRouteConnection } from "@bulrush/netlink";
import type { ToDataplane } from "@bulrush/proto";
import type { DeniedConnection, ShadowReport } from "../../api/shadow-report.ts";
import type { DataplaneConfig } from "../../config/dataplane-config.ts";
import { isExcludedInterface } from "../../kernel/interface-names.ts";
import { Interfaces } from "../../kernel/interfaces.ts";
import type { RouteAccess } from "../../kernel/kernel.ts";
import { ShadowRuleset } from "./shadow-ruleset.ts";

/** Maximum number of distinct connections that one report evaluates. */
const MAX_EVALUATED = 100_000;
/** Maximum number of denied connections that one report lists. */
const MAX_LISTED = 1000;
/** Number of connections to evaluate before yielding to the event loop. */
const BATCH_SIZE = 200;

/**
 * Returns the connections in this network namespace's conntrack table that the rules for `messages` would deny. Only
 * reads from the kernel. `messages` is consumed before the call returns. Rejects if a netlink request fails.
 */
export async function shadowConnections(
  messages: Iterable<ToDataplane>,
  config: DataplaneConfig,
  limits: { readonly evaluated: number; readonly listed: number } = { evaluated: MAX_EVALUATED, listed: MAX_LISTED },
): Promise<ShadowReport> {
  const options = { timeoutMs: config.netlinkTimeoutMs };
  const ruleset = withConnection(
    openRouteConnection(options),
    (routes) => new ShadowRuleset(messages, config, readInterfaces(routes, config), routes),
  );
  const { flows, overflow } = withConnection(openConntrack(options), (conntrack) =>
    distinctFlows(conntrack, ruleset, limits.evaluated),
  );
  const denied: DeniedConnection[] = [];
  let [unknown, omitted] = [0, 0];
  for (const [i, flow] of flows.entries()) {
    if (i % BATCH_SIZE === 0) await setImmediate();
    const result = ruleset.evaluate(flow);
    if (result === "accept") continue;
    if (result === "unknown") unknown++;
    else if (denied.length < limits.listed) denied.push(result);
    else omitted++;
  }
  return { evaluated: flows.length - unknown, skipped: overflow + unknown, denied, omitted };
}

function withConnection<Connection extends { close(): void }, T>(
  connection: Connection,
  read: (connection: Connection) => T,
): T {
  try {
    return read(connection);
  } finally {
    connection.close();
  }
}

function readInterfaces(routes: Pick<RouteAccess, "links" | "addresses">, config: DataplaneConfig): Interfaces {
  const interfaces = new Interfaces();
  const byDevice = Map.groupBy(routes.addresses(), ({ device }) => device);
  for (const { index, mtu, name, up } of routes.links()) {
    const cidrs = isExcludedInterface(name, config.InterfaceExclude) ? [] : (byDevice.get(index) ?? []);
    const addresses = new Set(cidrs.map(({ address }) => address.slice(0, address.indexOf("/"))));
    interfaces.put(name, { name, index, up, mtu, addresses });
  }
  return interfaces;
}

/** Returns up to `limit` flows that the rules can tell apart, and the number of further conntrack entries. */
function distinctFlows(conntrack: Pick<ConntrackConnection, "forEachFlow">, ruleset: ShadowRuleset, limit: number) {
  const flows = new Map<string, Flow>();
  let overflow = 0;
  conntrack.forEachFlow((flow) => {
    const { destination, destinationPort, icmp, source, sourcePort } = flow.original;
    const key = [
      flow.protocol,
      source,
      ruleset.usesSourcePorts ? sourcePort : "",
      destination,
      destinationPort,
      flow.reply.source,
      flow.reply.sourcePort,
      icmp?.type,
      icmp?.code,
    ].join(" ");
    if (flows.has(key) || !ruleset.appliesTo(flow)) return;
    if (flows.size < limit) flows.set(key, flow);
    else overflow++;
  });
  return { flows: [...flows.values()], overflow };
}
