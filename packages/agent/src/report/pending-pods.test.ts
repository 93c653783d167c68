import assert from "node:assert/strict";
import { test } from "node:test";
import { UNCONFIRMED_ADDRESSES_ANNOTATION, type Update } from "@bulrush/model";
import { updateOf } from "../testing/updates.ts";
import { PendingPods } from "./pending-pods.ts";

function pod(hostname: string, ipv4_nets: readonly string[]): Update {
  const key = {
    type: "WorkloadEndpoint",
    hostname,
    orchestrator: "k8s",
    workload: "shop/web",
    endpoint: "eth0",
  } as const;
  const annotations = new Map([[UNCONFIRMED_ADDRESSES_ANNOTATION, "true"]]);
  return updateOf(key, { ipv4_nets, ipv6_nets: [], annotations });
}

test("lists a local pod until it has an address, or the source restarts", () => {
  const pods = new PendingPods("elm");
  pods.onInput([pod("elm", []), pod("oak", [])]);
  assert.deepEqual(pods.list(), [pod("elm", [])]);
  pods.onInput([pod("elm", ["10.0.0.1/32"])]);
  assert.deepEqual(pods.list(), []);
  pods.onInput([pod("elm", [])]);
  pods.onReset();
  assert.deepEqual(pods.list(), []);
});
