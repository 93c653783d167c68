import assert from "node:assert/strict";
import { systemClock } from "@bulrush/base";
import {
  type DatastoreDriver,
  datastoreCodeOf,
  type DatastoreWriter,
  openDatastore,
  openDatastoreWriter,
  type WatchEvent,
  type WatchStream,
} from "@bulrush/datastore";
import type { EtcdDatastoreConfig, Item } from "@bulrush/datastore/testing";
import type { DatastoreKind, Resource } from "@bulrush/model";

const TIMEOUT_MS = 120_000;
const context = { clock: systemClock({ keepAlive: true }) };

/** Returns an abort signal that bounds the duration of one datastore operation. */
export function timeoutSignal(): AbortSignal {
  return AbortSignal.timeout(TIMEOUT_MS);
}

type Settings = Omit<EtcdDatastoreConfig, "type">;

export function openDriver(settings: Settings): Promise<DatastoreDriver> {
  return openDatastore({ type: "etcdv3", ...settings }, context);
}

export function openWriter(settings: Settings): Promise<DatastoreWriter> {
  return openDatastoreWriter({ type: "etcdv3", ...settings }, context);
}

/** Lists all pages of a resource kind and returns the items, the revision and the page count. */
export async function listAll(
  driver: DatastoreDriver,
  kind: DatastoreKind,
  request: { readonly name?: string } = {},
): Promise<{ readonly items: Item[]; readonly revision: string; readonly pages: number }> {
  const items: Item[] = [];
  let revision = "";
  let pages = 0;
  for await (const page of driver.list({ kind, signal: timeoutSignal(), ...request })) {
    items.push(...page.items);
    ({ revision } = page);
    pages++;
  }
  return { items, revision, pages };
}

export function watchFrom(
  driver: DatastoreDriver,
  kind: DatastoreKind,
  revision: string,
  request: { readonly name?: string } = {},
): Promise<WatchStream> {
  return driver.watch({ kind, revision, signal: timeoutSignal(), ...request });
}

function formatEvent(event: WatchEvent): string {
  switch (event.type) {
    case "error":
      return `error ${datastoreCodeOf(event.error)}`;
    case "bookmark":
      return "bookmark";
    default:
      return `${event.type} ${event.item?.namespace === "" ? "" : `${event.item?.namespace}/`}${event.item?.name}`;
  }
}

/** Reads at least `count` watch events, skipping bookmarks, and formats each like "added ns/name". */
export async function readChanges(stream: WatchStream, count: number): Promise<string[]> {
  const out: string[] = [];
  while (out.length < count) {
    const events = await stream.next();
    assert.ok(events !== undefined, `The watch ended after ${out.join(", ")}`);
    out.push(...events.map(formatEvent).filter((text) => text !== "bookmark"));
  }
  return out;
}

/** Waits for the next bookmark event and returns its revision. */
export async function nextBookmark(stream: WatchStream): Promise<string> {
  for (;;) {
    const events = await stream.next();
    assert.ok(events !== undefined, "The watch ended");
    const bookmark = events.find((event) => event.type === "bookmark");
    if (bookmark?.type === "bookmark") return bookmark.revision;
  }
}

/** Resolves to the datastore error code if the operation rejects, or to "done" if it succeeds. */
export function codeOf(operation: Promise<unknown>): Promise<string> {
  return operation.then(
    () => "done",
    (error: unknown) => datastoreCodeOf(error),
  );
}

/** Builds a projectcalico.org/v3 resource. */
export function calico(kind: string, name: string, namespace = "", spec: object = {}, labels?: object): Resource {
  const metadata = { name, ...(namespace !== "" && { namespace }), ...(labels !== undefined && { labels }) };
  return { apiVersion: "projectcalico.org/v3", kind, metadata, spec } as Resource;
}

export function networkSet(name: string, net = "10.0.0.0/8"): Resource {
  return calico("GlobalNetworkSet", name, "", { nets: [net] });
}
