import assert from "node:assert/strict";
import { test } from "node:test";
import { systemClock } from "@bulrush/base";
import { type Resource, validateResource } from "@bulrush/model";
import type { Bird } from "./bird/bird.ts";
import type { Context } from "./context.ts";
import { NodeStatusWriter } from "./node-status.ts";
import type { RouterState } from "./router.ts";
import { resource } from "./testing/resources.ts";

for (const [count, truncated] of [
  [250, undefined],
  [251, ["peersV4", "routesV6"]],
] as const)
  test(`lists of ${count} entries are ${truncated ? "marked as truncated" : "complete"}`, async () => {
    let body = "";
    const kube = async () => ({ fetch: async (patch: { body: string }) => (body = patch.body) });
    const routes = Array.from({ length: count }, (_, id) => ({ destination: `fd65:${id}::/64`, protocol: "pods6" }));
    const sessions = routes.map((_, id) => ({ address: `192.0.2.${id}`, state: "Established" }));
    const bird = { routes: async (family: number, limit: number) => routes.slice(0, family === 6 ? limit : 0) };
    const context = { node: "a", clock: systemClock({ keepAlive: false }), kube, apiGroup: "projectcalico.org/v3" };
    const request = resource("CalicoNodeStatus", "a", { node: "a", classes: ["BGP", "Routes"] });
    const writer = new NodeStatusWriter(context as unknown as Context, bird as unknown as Bird);
    await writer.update([request], { sessions, protocols: new Map() } as unknown as RouterState);

    const [{ value: status }] = JSON.parse(body) as [{ value: { truncated?: string[] } }];
    assert.deepEqual(status.truncated, truncated);
    assert.deepEqual([body.match(/peerIP/g)?.length, body.match(/destination/g)?.length], [250, 250]);
    assert.deepEqual(validateResource({ ...(request.value as Resource), status }), []);
  });
