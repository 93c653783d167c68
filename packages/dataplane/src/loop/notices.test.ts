import assert from "node:assert/strict";
import { test } from "node:test";
import type { PodNotice } from "../api/protection.ts";
import type { ApplyContext } from "../core/reconciler.ts";
import { MtuFile } from "../features/overlay/mtu-file.ts";
import { FakeHost } from "../testing/fake-host.ts";
import { IN_SYNC, workload } from "../testing/messages.ts";

test("the status has a reconciler's notices until an apply omits them", { timeout: 60_000 }, async (t) => {
  const notice: PodNotice = { kind: "BlockedPod", subject: "shop/db", message: "Held", remedy: "Wait" };
  const apply = t.mock.method(MtuFile.prototype, "apply", ({ notices }: ApplyContext) => void notices.push(notice));
  const host = new FakeHost();
  const dataplane = host.start();
  t.after(() => dataplane.stop());
  await host.send(dataplane, IN_SYNC);
  assert.deepEqual([host.status?.ready, host.status?.protection.problems, host.status?.notices], [true, [], [notice]]);
  apply.mock.restore();
  await host.send(dataplane, workload("a"));
  await host.advance(1000);
  assert.deepEqual(host.status?.notices, []);
});
