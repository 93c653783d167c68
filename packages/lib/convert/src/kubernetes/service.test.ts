import assert from "node:assert/strict";
import { test } from "node:test";
import { trimService } from "./service.ts";

test("keeps a load balancer's ipMode only if it differs from the default", () => {
  const ingress = [
    { ip: "203.0.113.1", ipMode: "VIP" },
    { ip: "203.0.113.2", ipMode: "Proxy" },
  ];
  const service = { apiVersion: "v1", kind: "Service", metadata: { name: "s" }, status: { loadBalancer: { ingress } } };
  assert.deepEqual(trimService(service).status, { loadBalancer: { ingress: [{ ip: "203.0.113.1" }, ingress[1]] } });
});
