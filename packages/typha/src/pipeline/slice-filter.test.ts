import assert from "node:assert/strict";
import { test } from "node:test";
import { type KV, policy, profileRules, slice, update } from "@bulrush/calc/testing";
import type { Rule, Update } from "@bulrush/model";
import { testPipeline } from "../testing/pipeline.ts";
import type { Pipeline } from "./pipeline.ts";

const put = ({ key, value }: KV): Update => update(key, value);
const remove = ({ key }: KV): Update => update(key, undefined);
const denyTo = (name: string): Rule => ({ action: "deny", dst_service: name, dst_service_ns: "default" });
const policyFor = (...rules: Rule[]): KV => policy("p", { outbound_rules: rules });
const [A, B] = [slice("a1", "a", ["10.0.0.1"]), slice("b1", "b", ["10.0.0.2"])];

/** Returns the deltas that clients receive for `updates`, as `+name` or `-name`. */
async function stream(pipeline: Pipeline, ...updates: Update[]): Promise<string[]> {
  const before = pipeline.cache.head;
  await pipeline.consumer.callbacks.onUpdates(updates);
  pipeline.stream.revisionState?.();
  const out: string[] = [];
  for (let crumb = before.next; crumb !== undefined; crumb = crumb.next)
    for (const { path, value } of crumb.deltas) out.push(`${value === undefined ? "-" : "+"}${path.split("/").at(-1)}`);
  return out;
}

test("streams slices from before the first rule that names their Service until after the last", async () => {
  const pipeline = testPipeline();
  const profile = profileRules("x", [{ src_service: "b", src_service_ns: "default" }]);
  assert.deepEqual(await stream(pipeline, put(A), put(B)), []);
  assert.deepEqual(await stream(pipeline, put(policyFor(denyTo("a")))), ["+a1", "+p"]);
  assert.deepEqual(await stream(pipeline, put(policyFor(denyTo("b")))), ["+b1", "+p", "-a1"]);
  assert.deepEqual(await stream(pipeline, put(profile), remove(policyFor())), ["+rules", "-p"]);
  assert.deepEqual(await stream(pipeline, remove(profile)), ["-rules", "-b1"]);
});

test("does not stream the slices of a Service with the same name in another namespace", async () => {
  assert.deepEqual(await stream(testPipeline(), put(A), put(policyFor({ ...denyTo("a"), dst_service_ns: "x" }))), [
    "+p",
  ]);
});

test("follows a slice that moves between Services", async () => {
  const pipeline = testPipeline();
  await stream(pipeline, put(A), put(policyFor(denyTo("a"))));
  assert.deepEqual(await stream(pipeline, put(slice("a1", "b", []))), ["-a1"]);
  assert.deepEqual(await stream(pipeline, put(A)), ["+a1"]);
});

test("keeps the slices of a policy whose next version cannot be sent", async () => {
  const pipeline = testPipeline();
  await stream(pipeline, put(A), put(policyFor(denyTo("a"))));
  assert.deepEqual(await stream(pipeline, put(policy("p", { selector: "x".repeat(17 << 20) }))), []);
  assert.deepEqual(await stream(pipeline, remove(policyFor())), ["-p", "-a1"]);
});

test("streams the slices of a Service while it has port 53, because agents may trust it as a resolver", async () => {
  const pipeline = testPipeline();
  const metadata = { namespace: "default", name: "a" };
  const service = (port: number): KV => ({
    key: { type: "Resource", kind: "KubernetesService", ...metadata },
    value: { apiVersion: "v1", kind: "Service", metadata, spec: { ports: [{ port }] } },
  });
  assert.deepEqual(await stream(pipeline, put(A), put(B), put(service(80))), ["+a"]);
  assert.deepEqual(await stream(pipeline, put(service(53))), ["+a1", "+a"]);
  assert.deepEqual(await stream(pipeline, put(policyFor(denyTo("a")))), ["+p"]);
  assert.deepEqual(await stream(pipeline, remove(policyFor())), ["-p"]);
  assert.deepEqual(await stream(pipeline, remove(service(53))), ["-a", "-a1"]);
});
