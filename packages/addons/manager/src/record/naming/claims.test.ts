import assert from "node:assert/strict";
import { test } from "node:test";
import { convertResources } from "@bulrush/convert";
import { claimsIn } from "./claims.ts";

const times = <T>(length: number, make: (i: number) => T): T[] => Array.from({ length }, (_, i) => make(i));
const labels = (count: number) => Object.fromEntries(times(count, (i) => [`example.com/label-${i}`, "value"]));

function claimsOf(kind: string, metadata: object, rest: object = {}) {
  const resource = { apiVersion: "v1", kind, metadata: { name: "guest", ...metadata }, ...rest };
  const { updates, problems } = convertResources([resource]);
  assert.deepEqual(problems, []);
  return updates.flatMap((update) => claimsIn(update));
}

test("a pod or a Namespace with very many labels is named without them, because every flow would repeat them", () => {
  for (const [count, expected] of [[100, labels(100)] as const, [1000, undefined] as const]) {
    const [pod] = claimsOf("Pod", { namespace: "guest", labels: labels(count) }, { spec: { nodeName: "oak" } });
    assert.deepEqual([pod?.pod?.peer.pod, pod?.pod?.peer.labels], ["guest", expected]);
    const [namespace] = claimsOf("Namespace", { labels: labels(count) });
    assert.deepEqual(
      [namespace?.name, namespace?.namespaceLabels?.["example.com/label-0"]],
      ["guest", expected && "value"],
    );
  }
});

test("the claims of a Service do not grow with the product of its addresses and ports", () => {
  const externalIPs = times(2000, (i) => `198.18.${i >> 8}.${i & 255}`);
  const spec = { clusterIP: "10.96.0.1", externalIPs, ports: times(2000, (i) => ({ port: i + 1 })) };
  const claims = claimsOf("Service", { namespace: "guest" }, { spec });
  assert.deepEqual([claims[0]?.service?.addresses[0]?.address, claims[0]?.service?.ports.length], ["10.96.0.1", 2000]);
  assert.ok(JSON.stringify(claims).length < 50_000);
});
