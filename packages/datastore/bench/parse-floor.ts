import { get } from "node:https";
import { cpuMs } from "@bulrush/testkit/bench";
import { collectionsOf } from "./cluster.ts";

/**
 * Usage: node parse-floor.ts PORT PODS POLICIES
 *
 * Fetches, parses and discards every list page as a baseline. Prints {"cpuMs","bytes"}: the CPU time spent in
 * `JSON.parse` and the size of its input.
 */

const PAGE_SIZE = 500;

const [port = 0, pods = 0, policies = 0] = process.argv.slice(2).map(Number);

function fetchPage(path: string): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    const request = get(`https://127.0.0.1:${port}${path}`, { rejectUnauthorized: false }, (response) => {
      const chunks: Buffer[] = [];
      response.on("data", (chunk: Buffer) => chunks.push(chunk));
      response.on("end", () => resolve(Buffer.concat(chunks)));
    });
    request.on("error", reject);
  });
}

let floorMs = 0;
let bytes = 0;
for (const { path, count } of collectionsOf({ pods, policies })) {
  for (let start = 0; start < count; start += PAGE_SIZE) {
    const body = await fetchPage(`${path}?limit=${PAGE_SIZE}&continue=${start}`);
    const text = body.toString("latin1");
    const before = cpuMs();
    JSON.parse(text);
    floorMs += cpuMs() - before;
    bytes += body.length;
  }
}
console.log(JSON.stringify({ cpuMs: floorMs, bytes }));
