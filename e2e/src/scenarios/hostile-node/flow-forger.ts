/** Poses as a node's agent with the forged record in the file that is its argument, until that file is deleted. */
import { existsSync, readFileSync } from "node:fs";
import type { FlowRecord } from "@bulrush/proto/flows";
import type { SyncClientOptions } from "@bulrush/sync-client";
import { startTestClient } from "@bulrush/sync-client/testing";
import { waitFor } from "@bulrush/testkit";

export type Forgery = Pick<SyncClientOptions, "servers" | "hostname" | "tls"> & { readonly record: FlowRecord };

const [file = ""] = process.argv.slice(2);
const { record, ...options } = JSON.parse(readFileSync(file, "utf8")) as Forgery;
const client = startTestClient({
  ...options,
  scope: { allPeers: false, namespaces: [] },
  queryFlows: async () => record,
});
await waitFor("the end of the attack", () => !existsSync(file), { timeoutMs: 600_000, intervalMs: 100 });
await client.stop();
