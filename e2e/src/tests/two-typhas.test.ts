import assert from "node:assert/strict";
import { test } from "node:test";
import type { Resource } from "@bulrush/model";
import { mismatches, probesFor } from "../harness/lab/cells.ts";
import { labTests } from "../harness/lab/lab-test.ts";
import { Lab } from "../harness/lab/lab.ts";
import { runningPod } from "../harness/resources.ts";

const ports = [{ containerPort: 80, protocol: "TCP" }];
const SHOP: Resource[] = [
  { apiVersion: "v1", kind: "Namespace", metadata: { name: "shop" } },
  runningPod({ namespace: "shop", name: "web", labels: { app: "web" }, node: "oak", ips: ["10.65.1.10"] }),
  runningPod({ namespace: "shop", name: "db", labels: { app: "db" }, node: "elm", ips: ["10.65.2.10"], ports }),
];
const ISOLATE_DB: Resource = {
  apiVersion: "networking.k8s.io/v1",
  kind: "NetworkPolicy",
  metadata: { name: "isolate-db", namespace: "shop" },
  spec: { podSelector: { matchLabels: { app: "db" } }, policyTypes: ["Ingress"] },
};

labTests(import.meta.filename, () => {
  test("a new policy denies a packet after one of two Typhas is killed", { timeout: 300_000 }, async (t) => {
    const lab = await Lab.start({ typhas: 2 });
    t.after(() => lab.stop());
    const flow = { from: "shop/web", to: "shop/db", protocol: "TCP", port: 80 } as const;

    lab.write(SHOP);
    await lab.refresh();
    assert.deepEqual(await mismatches(lab.prober, probesFor(lab.network, [{ ...flow, connects: true }])), []);

    await lab.replica(0).stop("SIGKILL");
    lab.write([...SHOP, ISOLATE_DB]);
    await lab.refresh();
    assert.deepEqual(await mismatches(lab.prober, probesFor(lab.network, [{ ...flow, connects: false }])), []);
  });
});
