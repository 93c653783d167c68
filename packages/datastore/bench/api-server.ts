import type { IncomingMessage, ServerResponse } from "node:http";
import { createServer } from "node:https";
import type { AddressInfo } from "node:net";
import { Readable } from "node:stream";
import { serverCertificate } from "../src/drivers/kubernetes/testing/server-certificate.ts";
import { collectionsOf, listText, pageText } from "./cluster.ts";

/**
 * Usage: node api-server.ts PODS POLICIES
 *
 * Serves a synthetic cluster of that size as a fake Kubernetes API server. Prints its port on startup. For each line on
 * standard input, prints the response bytes sent since the previous line as {"<path>":<bytes>}.
 *
 * It serves only JSON, which is the slower path: a real API server sends Pods as protobuf.
 */

const [pods = 0, policies = 0] = process.argv.slice(2).map(Number);
const collections = new Map(collectionsOf({ pods, policies }).map((collection) => [collection.path, collection]));
/** Total response bytes by request path. */
const sentBytes = new Map<string, number>();

function serve(request: IncomingMessage, response: ServerResponse): void {
  const { pathname: path, searchParams: query } = new URL(request.url ?? "/", "https://127.0.0.1");
  response.setHeader("content-type", "application/json");
  if (path === "/apis") response.end('{"kind":"APIGroupList","groups":[{"name":"crd.projectcalico.org"}]}');
  else if (query.has("watch")) response.flushHeaders();
  else {
    const collection = collections.get(path) ?? { path, apiVersion: "v1", kind: "Thing", count: 0, make: () => ({}) };
    const start = Number(query.get("continue") ?? 0);
    const parts = query.has("limit") ? [pageText(collection, start, Number(query.get("limit")))] : listText(collection);
    Readable.from(parts)
      .on("data", (text: string) => sentBytes.set(path, (sentBytes.get(path) ?? 0) + Buffer.byteLength(text)))
      .pipe(response);
  }
}

const { key, cert } = serverCertificate();
const server = createServer({ key, cert }, serve);
server.listen(0, "127.0.0.1", () => console.log((server.address() as AddressInfo).port));
process.stdin.on("data", () => {
  console.log(JSON.stringify(Object.fromEntries(sentBytes)));
  sentBytes.clear();
});
process.stdin.on("end", () => process.exit(0));
