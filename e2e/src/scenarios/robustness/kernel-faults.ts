import assert from "node:assert/strict";
import { once } from "node:events";
import { get, type IncomingMessage } from "node:http";
import { join } from "node:path";
import { json } from "node:stream/consumers";
import { must } from "@bulrush/base";
import { openRouteConnection, type RouteConnection, type RouteOperation } from "@bulrush/netlink";
import { type LinkChange, withNetworkNamespace } from "@bulrush/netlink/testing";
import { type NftConnection, openNftConnection, Transaction } from "@bulrush/nftables";
import type { Choices } from "@bulrush/testkit";
import type { Fault } from "./fault.ts";
import type { Run } from "./run.ts";

const CALICO = { family: "ip", name: "calico" } as const;
const NOISE = { family: "ip", name: "noise" } as const;
const NOISE_SET = { name: "s", key: ["ipv4_addr"], interval: false } as const;
/** Numbers of set elements and routes whose netlink notifications overflow the agent's receive buffers. */
const NOISE_ELEMENTS = 120_000;
const NOISE_ROUTES = 20_000;

/** Netlink connections to one host's kernel, used to change its state without involving the agent. */
interface HostConnections {
  readonly nft: NftConnection;
  readonly routes: RouteConnection;
}

/** An entry of the agent's drift report, limited to the fields that this scenario uses. */
interface DriftItem {
  readonly kind: "table" | "chain" | "set" | "map" | "route" | "neighbor" | "device";
}

interface DriftReport {
  readonly ready: boolean;
  readonly pending: boolean;
  readonly differences: readonly DriftItem[];
  readonly repairs: readonly { readonly atMs: number; readonly items: readonly DriftItem[] }[];
}

/** An out-of-band change to a host's kernel state that the agent must repair. */
interface Damage {
  readonly name: string;
  /** Whether the fault damages the ruleset, so that denied packets may pass until the agent repairs it. */
  readonly breaksEnforcement: boolean;
  /** Injects the fault. Returns a predicate for the drift item that the agent must report, if a report is expected. */
  readonly inject: (connections: HostConnections, choices: Choices) => ((item: DriftItem) => boolean) | undefined;
}

const isRuleset = ({ kind }: DriftItem): boolean => kind !== "route" && kind !== "neighbor" && kind !== "device";
const isRoute = ({ kind }: DriftItem): boolean => kind === "route";

const DAMAGES: readonly Damage[] = [
  {
    name: "table-deleted",
    breaksEnforcement: true,
    inject({ nft }) {
      nft.run(new Transaction().deleteTable(CALICO));
      return isRuleset;
    },
  },
  {
    name: "chains-flushed",
    breaksEnforcement: true,
    inject({ nft }) {
      const transaction = new Transaction();
      for (const name of nft.readTable("ip", "calico")?.chains.keys() ?? []) transaction.flushChain(CALICO, name);
      nft.run(transaction);
      return isRuleset;
    },
  },
  {
    name: "sets-deleted",
    breaksEnforcement: true,
    inject({ nft }, choices) {
      const table = must(nft.readTable("ip", "calico"), "the calico table");
      const victims = choices.some([...table.sets.keys()], 1, 8);
      const transaction = new Transaction();
      for (const name of table.chains.keys())
        if (/-cali-(p[io]-|tunnel-|FORWARD|relay)/.test(name)) transaction.flushChain(CALICO, name);
      for (const name of victims) transaction.deleteSet(CALICO, name);
      nft.run(transaction);
      return isRuleset;
    },
  },
  {
    name: "sets-flushed",
    breaksEnforcement: true,
    inject({ nft }) {
      const transaction = new Transaction();
      for (const { elements, name } of nft.readTable("ip", "calico")?.sets.values() ?? [])
        if (elements.size > 0) transaction.flushSet(CALICO, name);
      nft.run(transaction);
      return isRuleset;
    },
  },
  {
    name: "routes-deleted",
    breaksEnforcement: false,
    inject({ routes }) {
      for (const route of workloadRoutes(routes)) routes.write({ kind: "delete-route", route });
      return isRoute;
    },
  },
  {
    name: "routes-redirected",
    breaksEnforcement: false,
    inject({ routes }) {
      const lo = must(routes.link("lo"), "lo").index;
      for (const route of workloadRoutes(routes))
        routes.write({ kind: "replace-route", route: { ...route, device: lo } });
      return isRoute;
    },
  },
  {
    name: "interfaces-flapped",
    breaksEnforcement: false,
    inject({ routes }) {
      for (const link of workloadLinks(routes)) {
        routes.write({ kind: "change-link", link, change: { up: false } });
        routes.write({ kind: "change-link", link, change: { up: true } });
      }
      return undefined;
    },
  },
  {
    name: "interfaces-renamed",
    breaksEnforcement: false,
    inject({ routes }) {
      for (const name of workloadLinks(routes)) {
        const link = must(routes.link(name), name).index;
        const change = (linkChange: LinkChange): void =>
          routes.write({ kind: "change-link", link, change: linkChange });
        change({ up: false });
        change({ name: `away${link}` });
        change({ up: true });
        change({ up: false });
        change({ name });
        change({ up: true });
      }
      return undefined;
    },
  },
];

/** Changes of a node's kernel by another process. The last row also makes the agent miss the notifications. */
export const KERNEL_FAULTS: readonly Fault[] = [
  ...DAMAGES.map((each): Fault => ({ name: each.name, target: "kernel", inject: (run) => damage(run, each, false) })),
  { name: "lost-notifications", target: "kernel", inject: (run) => damage(run, run.choices.pick(DAMAGES), true) },
];

/** Damages a random node, and waits until its agent has repaired and reported that. */
async function damage(run: Run, { name, breaksEnforcement, inject }: Damage, losesNotifications: boolean) {
  await run.converge();
  const { cluster } = run.topology;
  const node = run.choices.pick(run.liveNodes);
  const { path } = must(cluster.network.host(node), node).namespace;
  const nft = withNetworkNamespace(path, openNftConnection);
  const routes = withNetworkNamespace(path, openRouteConnection);
  const sinceMs = Date.now();
  run.note(`${name} on ${node}`);
  run.except([node], breaksEnforcement ? "anything" : "drops");
  if (losesNotifications) {
    cluster.agent(node).child.kill("SIGSTOP");
    floodNotifications({ nft, routes });
  }
  const isExpected = inject({ nft, routes }, run.choices);
  // While the agent is paused, denied flows become connections, which it must terminate.
  if (losesNotifications) await run.observe(5);
  cluster.agent(node).child.kill("SIGCONT");
  nft.close();
  routes.close();
  if (isExpected !== undefined)
    await run.until(`${node} reports the repair`, async () =>
      (await fetchDrift(run, node)).repairs.some(({ atMs, items }) => atMs >= sinceMs && items.some(isExpected)),
    );
  await waitForNoDrift(run, node);
  await run.converge();
}

/** Waits until the agent is ready and reports no drift and no pending changes. */
export async function waitForNoDrift(run: Run, node: string): Promise<void> {
  await run.until(`the kernel of ${node} has no drift`, async () => {
    const { differences, pending, ready } = await fetchDrift(run, node);
    assert.deepEqual(differences.slice(0, 5), []);
    return ready && !pending;
  });
}

/** Fetches the drift report from an agent's admin socket. */
async function fetchDrift({ topology }: Run, node: string): Promise<DriftReport> {
  const request = get({ socketPath: join(topology.stateDir(node), "agent.sock"), path: "/api/v1/drift", agent: false });
  const [response] = (await once(request, "response")) as [IncomingMessage];
  return (await json(response)) as DriftReport;
}

/** Overflows the agent's netlink buffers by adding and deleting many unrelated routes and nftables set elements. */
function floodNotifications({ nft, routes }: HostConnections): void {
  const device = must(routes.link("lo"), "lo").index;
  const operations = (kind: "add-route" | "delete-route"): RouteOperation[] =>
    Array.from({ length: NOISE_ROUTES }, (_, i) => ({
      kind,
      route: { destination: `10.200.${i >> 8}.${i & 255}/32`, device, protocol: 99, scope: "link" },
    }));
  routes.apply(operations("add-route"));
  routes.apply(operations("delete-route"));
  const elements = Array.from({ length: NOISE_ELEMENTS }, (_, i) => `11.${i >> 16}.${(i >> 8) & 255}.${i & 255}`);
  nft.run(new Transaction().addTable(NOISE).addSet(NOISE, NOISE_SET));
  for (let offset = 0; offset < elements.length; offset += 20_000)
    nft.run(new Transaction().addElements(NOISE, NOISE_SET, elements.slice(offset, offset + 20_000)));
  nft.run(new Transaction().deleteTable(NOISE));
}

function workloadLinks(routes: RouteConnection): string[] {
  return routes
    .links()
    .map(({ name }) => name)
    .filter((name) => name.startsWith("cali"));
}

function workloadRoutes(routes: RouteConnection): ReturnType<RouteConnection["routes"]> {
  const devices = new Set(routes.links().flatMap(({ index, name }) => (name.startsWith("cali") ? [index] : [])));
  return routes.routes({ family: 4 }).filter(({ device }) => device !== undefined && devices.has(device));
}
