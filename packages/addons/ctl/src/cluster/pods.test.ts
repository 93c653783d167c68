import assert from "node:assert/strict";
import { test } from "node:test";
import type { V1ContainerStatus, V1Pod } from "@kubernetes/client-node";
import { describeRestarts, unreadyReason, unreadyRemedy } from "./pods.ts";

const LOG = [
  '2027-01-01T00:00:00Z","msg":"The rest of a line"}',
  '{"level":"error","msg":"Cannot accept sync clients","error":{"message":"listen EADDRINUSE"}}',
  '{"level":"info","msg":"Starting"}',
].join("\n");
const BACKING_OFF = { waiting: { reason: "CrashLoopBackOff" } };

function pod(container: Partial<V1ContainerStatus>): V1Pod {
  return {
    metadata: { name: "p" },
    spec: { containers: [{ name: "c", resources: { limits: { memory: "48Mi" } } }] },
    status: { containerStatuses: [{ name: "c", ready: false, restartCount: 4, image: "", imageID: "", ...container }] },
  };
}

test("a pod that ran out of memory is described by its limit, and not by its log", () => {
  const killed = pod({
    state: BACKING_OFF,
    lastState: { terminated: { reason: "OOMKilled", exitCode: 137, message: LOG } },
  });
  assert.equal(unreadyReason(killed), "pod p is not ready: OOMKilled (memory limit 48Mi, 4 restarts)");
  assert.match(unreadyRemedy(killed, "agent") ?? "", /agent\.resources\.limits\.memory/);
  assert.equal(describeRestarts(killed), "4 (OOMKilled)");
});

test("a crash is described by one short message from the log", () => {
  const crashed = (message: string): string =>
    unreadyReason(pod({ state: BACKING_OFF, lastState: { terminated: { reason: "Error", exitCode: 1, message } } }));
  const prefix = "pod p is not ready: exit code 1 (4 restarts, CrashLoopBackOff)";
  assert.equal(crashed(LOG), `${prefix}: Cannot accept sync clients: listen EADDRINUSE`);
  assert.equal(crashed(`${LOG}\nError: no such file\n`), `${prefix}: Error: no such file`);
  assert.equal(crashed('{"level":"info","msg":"Starting"}'), prefix);
  assert.ok(crashed("x".repeat(4000)).length < 400);
});

test("a failed image pull takes precedence over the end of the previous run", () => {
  const state = { waiting: { reason: "ImagePullBackOff", message: "no such tag" } };
  const pulling = pod({ state, lastState: { terminated: { reason: "Completed", exitCode: 0 } } });
  assert.equal(unreadyReason(pulling), "pod p is not ready: ImagePullBackOff: no such tag");
});
