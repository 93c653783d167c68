import assert from "node:assert/strict";
import { test } from "node:test";
import { testConfig } from "../../testing/config.ts";
import { FakeRoutes } from "../../testing/fake-routes.ts";
import { hostEndpoint, stateOf } from "../../testing/messages.ts";
import { FlowEvaluator } from "../flow-evaluation/flow-evaluator.ts";
import { inputsOf } from "./survey-flows.ts";

test("the node certainly reaches a pod behind a tunnel without the uplink's policy", () => {
  const routes = new FakeRoutes();
  routes.setLink(2, "eth0");
  routes.setLink(6, "vxlan.calico");
  routes.addAddress(2, "192.0.2.1/24");
  routes.putRoute({ destination: "0.0.0.0/0", device: 2 });
  routes.putRoute({ destination: "10.0.1.0/24", device: 6 });
  const inputs = inputsOf(stateOf([hostEndpoint("uplink", { name: "eth0" })]), testConfig(), routes);
  const original = { source: "192.0.2.1", destination: "10.96.0.1", sourcePort: 40_000, destinationPort: 80 };
  const reply = { source: "10.0.1.2", destination: "192.0.2.1", sourcePort: 80, destinationPort: 40_000 };
  const flow = { family: 4, protocol: 6, original, reply, status: 6, mark: 0, zone: 0 } as const;
  assert.equal(new FlowEvaluator(inputs).evaluate(flow).verdict, "allow");
});
