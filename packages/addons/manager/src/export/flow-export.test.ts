import assert from "node:assert/strict";
import { once } from "node:events";
import { readdirSync, readFileSync, truncateSync, writeFileSync } from "node:fs";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { test } from "node:test";
import { must } from "@bulrush/base";
import type { FlowGap, RecordedFlow } from "@bulrush/proto/flows";
import { testFlow, testPeer } from "@bulrush/proto/testing";
import { createMetrics } from "@bulrush/runtime";
import { ManualClock, recordingLogger, tempDirectory } from "@bulrush/testkit";
import { loadManagerConfig } from "../config/load-manager-config.ts";
import { type ExportEntry, ExportQueue } from "./export-queue.ts";
import { startFlowExport } from "./flow-export.ts";

function flow(namespace: string, port: number, atMs = 1000): RecordedFlow {
  const source = { kind: "workload", namespace, name: "web", address: "10.0.0.1" } as const;
  return testFlow(source, testPeer("192.0.2.1"), { port, firstMs: atMs, lastMs: atMs, node: "oak" });
}

const scan = (namespace: string, length: number) => Array.from({ length }, (_, port) => flow(namespace, port));

function queueWithTarget() {
  const target = { isDown: false, flows: [] as RecordedFlow[], gaps: [] as FlowGap[], sent: 0, dropped: 0 };
  const queue = new ExportQueue({
    logger: recordingLogger(),
    sent: { inc: (by = 1) => void (target.sent += by) },
    dropped: { inc: (by = 1) => void (target.dropped += by) },
    send(lines) {
      if (target.isDown) return Promise.reject(new Error("refused"));
      for (const entry of lines.map((line) => JSON.parse(line) as ExportEntry)) {
        if ("gap" in entry) target.gaps.push(entry.gap);
        else target.flows.push(entry);
      }
      return Promise.resolve();
    },
  });
  return { queue, target };
}

function start(env: Record<string, string>, clock = new ManualClock(0)) {
  const config = loadManagerConfig({ env }).values;
  return must(
    startFlowExport({ config, env, clock, logger: recordingLogger(), metrics: createMetrics() }),
    "an export",
  );
}

test("an outage costs one batch, which becomes a gap, and later flows arrive once", async () => {
  const { queue, target } = queueWithTarget();
  for (const atMs of [1000, 2000, 3000, 4000, 5000]) {
    target.isDown = atMs < 4000;
    queue.add([flow("shop", 80, atMs)], []);
    await queue.flush();
  }
  const message = "The export failed: refused";
  assert.deepEqual(target.gaps, [{ kind: "storage", node: "oak", fromMs: 1000, toMs: 1000, message }]);
  assert.deepEqual(
    target.flows,
    [2000, 3000, 4000, 5000].map((atMs) => flow("shop", 80, atMs)),
  );
  assert.deepEqual([target.sent, target.dropped], [4, 1]);
});

test("port scans in several namespaces leave room for another namespace, and are reported as gaps", async () => {
  const { queue, target } = queueWithTarget();
  const scanners = ["a", "b", "c", "d", "e", "f"];
  const domain = "x".repeat(100_000);
  for (const namespace of scanners)
    queue.add(
      scan(namespace, 200).map((each) => ({ ...each, domain })),
      [],
    );
  queue.add(scan("shop", 100), []);
  await queue.flush();
  assert.equal(target.flows.filter(({ source }) => source.namespace === "shop").length, 100);
  assert.deepEqual(
    target.gaps.map(({ namespace }) => namespace),
    scanners,
  );
  assert.equal(target.flows.length + target.dropped, 6 * 200 + 100);
});

test("a full file is rotated", async () => {
  const directory = tempDirectory();
  writeFileSync(join(directory, "flows.log"), "");
  truncateSync(join(directory, "flows.log"), 100 * 2 ** 20);
  const exporter = start({ MANAGER_FLOWLOGSFILEENABLED: "true", MANAGER_FLOWLOGSFILEDIRECTORY: directory });
  exporter.add([flow("shop", 80)], []);
  await exporter.stop();
  assert.deepEqual(readdirSync(directory), ["flows.log", "flows.log.1"]);
});

test("a line that was cut off does not spoil the next one", async () => {
  const directory = tempDirectory();
  writeFileSync(join(directory, "flows.log"), '{"dire');
  const exporter = start({ MANAGER_FLOWLOGSFILEENABLED: "true", MANAGER_FLOWLOGSFILEDIRECTORY: directory });
  exporter.add([flow("shop", 80)], []);
  await exporter.stop();
  assert.equal(readFileSync(join(directory, "flows.log"), "utf8"), `{"dire\n${JSON.stringify(flow("shop", 80))}\n`);
});

test("stop() does not wait for a receiver that never answers", async (t) => {
  const server = createServer().listen(0, "127.0.0.1");
  t.after(() => server.close());
  await once(server, "listening");
  const clock = new ManualClock(0);
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/otlp/`;
  const exporter = start({ OTEL_EXPORTER_OTLP_ENDPOINT: url }, clock);
  exporter.add([flow("shop", 80)], []);
  const stopped = exporter.stop();
  const [request, response] = (await once(server, "request")) as [IncomingMessage, ServerResponse];
  await clock.advance(1000);
  await stopped;
  assert.deepEqual([request.url, request.socket.destroyed], ["/otlp/v1/logs", false]);
  response.end();
});
