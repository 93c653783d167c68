import { must } from "@bulrush/base";
import { openRouteConnection, type RouteConnection, type RouteOperation } from "@bulrush/netlink";
import { type LinkChange, withNetworkNamespace } from "@bulrush/netlink/testing";
import { type NftConnection, openNftConnection, Transaction } from "@bulrush/nftables";
import type { Choices } from "@bulrush/testkit";
import type { LabSession } from "../../harness/lab/session.ts";
import type { DriftItem } from "./checks.ts";

const CALICO = { family: "ip", name: "calico" } as const;
const NOISE = { family: "ip", name: "noise" } as const;
const NOISE_SET = { name: "s", key: ["ipv4_addr"], interval: false } as const;
/** Numbers of set elements and routes whose netlink notifications overflow the agent's receive buffers. */
const NOISE_ELEMENTS = 120_000;
const NOISE_ROUTES = 20_000;

/** Netlink connections to one host's kernel, used to change its state without involving the agent. */
export interface HostConnections {
  readonly name: string;
  readonly nft: NftConnection;
  readonly routes: RouteConnection;
  close(): void;
}

export function openHostConnections(session: LabSession, name: string): HostConnections {
  const namespace = must(session.cluster.network.host(name), name).namespace.path;
  const nft = withNetworkNamespace(namespace, openNftConnection);
  const routes = withNetworkNamespace(namespace, openRouteConnection);
  return {
    name,
    nft,
    routes,
    close() {
      nft.close();
      routes.close();
    },
  };
}

/** An out-of-band change to a host's kernel state that the agent must repair. */
export interface Fault {
  readonly name: string;
  /** Whether the fault damages the ruleset, so that denied packets may pass until the agent repairs it. */
  readonly breaksEnforcement: boolean;
  /** Injects the fault. Returns a predicate for the drift item that the agent must report, if a report is expected. */
  readonly inject: (connections: HostConnections, choices: Choices) => ((item: DriftItem) => boolean) | undefined;
}

const isRuleset = ({ kind }: DriftItem): boolean => kind !== "route" && kind !== "neighbor" && kind !== "device";
const isRoute = ({ kind }: DriftItem): boolean => kind === "route";

export const FAULTS: readonly Fault[] = [
  {
    name: "calico table deleted",
    breaksEnforcement: true,
    inject({ nft }) {
      nft.run(new Transaction().deleteTable(CALICO));
      return isRuleset;
    },
  },
  {
    name: "all chains flushed",
    breaksEnforcement: true,
    inject({ nft }) {
      const transaction = new Transaction();
      for (const name of nft.readTable("ip", "calico")?.chains.keys() ?? []) transaction.flushChain(CALICO, name);
      nft.run(transaction);
      return isRuleset;
    },
  },
  {
    name: "sets deleted, with the rules that use them",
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
    name: "sets flushed",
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
    name: "workload routes deleted",
    breaksEnforcement: false,
    inject({ routes }) {
      for (const route of workloadRoutes(routes)) routes.write({ kind: "delete-route", route });
      return isRoute;
    },
  },
  {
    name: "workload routes redirected to loopback",
    breaksEnforcement: false,
    inject({ routes }) {
      const lo = must(routes.link("lo"), "lo").index;
      for (const route of workloadRoutes(routes))
        routes.write({ kind: "replace-route", route: { ...route, device: lo } });
      return isRoute;
    },
  },
  {
    name: "workload interfaces flapped",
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
    name: "workload interfaces renamed and restored",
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

/** Overflows the agent's netlink buffers by adding and deleting many unrelated routes and nftables set elements. */
export function floodNotifications({ nft, routes }: HostConnections): void {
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
