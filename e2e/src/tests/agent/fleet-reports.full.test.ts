import assert from "node:assert/strict";
import { test } from "node:test";
import { must } from "@bulrush/base";
import type { FleetClientsView, FleetView } from "@bulrush/proto/admin";
import { waitFor } from "@bulrush/testkit";
import { ClusterFixture } from "../../harness/cluster/cluster-fixture.ts";
import { skipWithoutKube } from "../../harness/kube/binaries.ts";
import { guardedResources } from "../../harness/lab/guarded-fixture.ts";
import { labTests } from "../../harness/lab/lab-test.ts";

labTests(import.meta.filename, () => {
  test("each Typha reports every agent, a rejected policy and a stopped agent", {
    skip: skipWithoutKube(),
  }, async (t) => {
    const fixture = await ClusterFixture.create(["host-a", "host-b"]);
    t.after(() => fixture.stop());
    await fixture.start(2, { TYPHA_ADMINAUTHENTICATION: "none" });
    await fixture.sync(guardedResources());
    const expectOnEach = async (description: string, check: (view: FleetView) => void): Promise<void> => {
      for (const typha of fixture.typhas)
        await waitFor(description, async () => check((await fixture.queryTypha(typha, "/api/v1/fleet")) as FleetView));
    };
    // The fixture's observers are clients that never acknowledge.
    const problemsOf = ({ problems }: FleetView): string[] =>
      problems.flatMap(({ kind, subject }) =>
        /^Agent|^Certificate/.test(kind) && !subject.startsWith("host-") ? [] : `${kind} ${subject}`,
      );
    await expectOnEach("the fleet has no problems", (view) => {
      assert.deepEqual(problemsOf(view), []);
      assert.deepEqual(
        view.typhas.map(({ report }) => report?.status.balance?.settings.syncerTypes),
        [1, 1],
      );
      assert.ok(view.typhas.every(({ report }) => report?.events.some(({ kind }) => kind === "limit")));
      assert.deepEqual(view.pods, { running: fixture.plan.pods.length, unprotected: 0 });
    });
    const typha = must(fixture.typhas[0], "a Typha");
    const { clients } = (await fixture.queryTypha(typha, "/api/v1/fleet/clients")) as FleetClientsView;
    assert.match(clients.find(({ hostname }) => hostname === "host-b")?.version ?? "", /^\d+\.\d+\.\d+/);

    const metadata = { name: "broken", namespace: "world" };
    await fixture.admin.apply({
      apiVersion: "projectcalico.org/v3",
      kind: "NetworkPolicy",
      metadata,
      spec: { selector: "role == " },
    });
    await must(fixture.agents[1], "the agent of host-b").program.stop("SIGKILL");
    await expectOnEach("both problems are named", (view) => {
      assert.deepEqual(problemsOf(view), ["AgentMissing host-b", "ObjectRejected NetworkPolicy world/broken"]);
      assert.equal(view.healthy, false);
    });
  });
});
