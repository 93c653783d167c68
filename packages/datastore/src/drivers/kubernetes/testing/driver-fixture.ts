import type { TestContext } from "node:test";
import type { Problem } from "@bulrush/convert";
import type { DatastoreKind } from "@bulrush/model";
import { ManualClock } from "@bulrush/testkit";
import type { DatastoreDriver, Item, WatchStream } from "../../../api/driver.ts";
import { datastoreCodeOf } from "../../../api/errors.ts";
import { KubernetesDriver } from "../driver/kubernetes-driver.ts";
import type { KubernetesDatastoreConfig } from "../kubernetes-config.ts";
import { FakeApiServer, type RecordedRequest } from "./fake-api-server.ts";
import type { StoredObject } from "./fake-objects.ts";

export interface DriverFixture {
  readonly server: FakeApiServer;
  readonly driver: DatastoreDriver;
  readonly clock: ManualClock;
  /** Messages that were logged, oldest first. */
  readonly logged: string[];
  readonly problems: () => readonly Problem[];
}

/** Starts a fake API server and a driver with a manual clock. Both are closed when the test ends. */
export async function driverFixture(
  t: TestContext,
  config: Partial<KubernetesDatastoreConfig> = {},
): Promise<DriverFixture> {
  const server = new FakeApiServer();
  await server.start();
  const clock = new ManualClock(1_000_000);
  const logged: string[] = [];
  const log = (message: string): void => {
    logged.push(message);
  };
  const driver = await KubernetesDriver.open(
    { type: "kubernetes", kubeconfigInline: server.kubeconfig(), ...config },
    { clock, random: () => 0, logger: { debug: log, info: log, warn: log, error: log } },
  );
  t.after(async () => {
    await driver.close();
    await server.stop();
  });
  return { server, driver, clock, logged, problems: () => driver.problems() };
}

export interface ListResult {
  readonly items: readonly Item[];
  readonly revision: string;
  readonly missing: string | undefined;
  readonly pages: number;
}

/** Collects all pages of a list. */
export async function listAll(
  driver: DatastoreDriver,
  kind: DatastoreKind,
  { signal = new AbortController().signal }: { signal?: AbortSignal } = {},
): Promise<ListResult> {
  const items: Item[] = [];
  let last = { revision: "", missing: undefined as string | undefined };
  let pages = 0;
  for await (const page of driver.list({ kind, signal })) {
    items.push(...page.items);
    last = { revision: page.revision, missing: page.missing };
    pages++;
  }
  return { items, pages, ...last };
}

/** Returns the datastore error code that a promise rejects with, or "no error". */
export function codeOf(work: Promise<unknown>): Promise<string> {
  return work.then(
    () => "no error",
    (error: unknown) => datastoreCodeOf(error),
  );
}

/** Returns a live array that records a watch's events as `added a`, `bookmark 7`, `error CODE` or `end`. */
export function recordEvents(stream: WatchStream): string[] {
  const seen: string[] = [];
  void (async () => {
    for (let events = await stream.next(); events !== undefined; events = await stream.next()) {
      for (const event of events) {
        if (event.type === "error") seen.push(`error ${datastoreCodeOf(event.error)}`);
        else if (event.type === "bookmark") seen.push(`bookmark ${event.revision}`);
        else seen.push(`${event.type} ${event.item?.name ?? "?"}`);
      }
    }
    seen.push("end");
  })();
  return seen;
}

/** Summarizes each request for a collection, for example as `list limit=500 resourceVersion=0`. */
export function requestsFor(requests: readonly RecordedRequest[], root: string): string[] {
  return requests
    .filter(({ path }) => path === root)
    .map(({ query }) => {
      const verb = query.get("watch") === "true" ? "watch" : "list";
      const parameters = ["limit", "resourceVersion", "resourceVersionMatch", "fieldSelector"];
      const parts = parameters.filter((name) => query.has(name)).map((name) => `${name}=${query.get(name) ?? ""}`);
      return [verb, ...parts, ...(query.has("continue") ? ["continue"] : [])].join(" ");
    });
}

export function tier(name: string): StoredObject {
  return { apiVersion: "crd.projectcalico.org/v1", kind: "Tier", metadata: { name }, spec: { order: 5 } };
}

/** The API path of the Tier collection. */
export const TIERS = "/apis/crd.projectcalico.org/v1/tiers";

export const SERVICES = "/api/v1/services";

export function service(name: string): StoredObject {
  return { apiVersion: "v1", kind: "Service", metadata: { name, namespace: "n" }, spec: { clusterIP: "None" } };
}
