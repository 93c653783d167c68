import assert from "node:assert/strict";
import type { Update } from "@bulrush/model";
import type { FlowDenial, UploadedFlow } from "@bulrush/proto/flows";
import { DAY_SECS, flow, ms, pod, type RecordRig, resource, update } from "./record-rig.ts";
import { DB, DENY, range, type RecordTest, WEB } from "./record-test.ts";

const ISOLATED = { ...DENY, isolatedBy: ["KubernetesNetworkPolicy/shop/db"] };

function policy(name: string, selector: string): Update {
  return update({ type: "Policy", kind: "KubernetesNetworkPolicy", namespace: "shop", name }, { selector });
}

/** One call to the database in each second of a period. */
function calls(verdict: "allow" | "deny", fromSecs: number, toSecs: number, client = WEB): UploadedFlow {
  const count = toSecs - fromSecs;
  const outcome = verdict === "deny" ? { decision: ISOLATED, answered: 0 } : { answered: count };
  return flow(client.far, DB.own, toSecs, { firstMs: ms(fromSecs), count, ...outcome });
}

async function denialOf(rig: RecordRig): Promise<FlowDenial> {
  return (await rig.query({ verdict: "deny" })).flows[0]?.denial ?? assert.fail("no denial");
}

/** Registers the tests of a denial's start, rate and cause. */
export function denialSuite(it: RecordTest): void {
  it("a denial starts after the last fix, even within one bucket, with the change of the deciding policy", async (start) => {
    const rig = await start(0, WEB.update, DB.update);
    await rig
      .at(9, policy("db", "a"))
      .at(30, policy("db", "b"))
      .at(100)
      .upload("b", [calls("deny", 10, 30), calls("allow", 31, 99)]);
    assert.partialDeepStrictEqual(await denialOf(rig), { state: "fixed", startMs: ms(10), allowedMs: ms(99) });
    rig.at(100, policy("db", "c"), policy("other", "c")).at(150, policy("db", "d"));
    await rig.at(170).upload("b", [calls("deny", 101, 161)]);
    assert.deepEqual(await denialOf(rig), {
      state: "ongoing",
      startMs: ms(101),
      lastMs: ms(161),
      perMinute: 60,
      policyVerdict: "unknown",
      changes: [{ kind: "policy", atMs: ms(100), message: "NetworkPolicy shop/db was updated" }],
    });
    assert.equal((await denialOf(rig.at(1000))).state, "idle");
  });

  it("confirming a new policy does not replace its creation as the cause", async (start) => {
    const confirmed = policy("db", "a");
    const trial = update(confirmed.key, { selector: "a", rollback: { deadlineMs: ms(700) } });
    const rig = await start(0, WEB.update, DB.update);
    rig.at(100, trial).at(102, confirmed);
    await rig.at(170).upload("b", [calls("deny", 101, 161)]);
    const { changes } = await denialOf(rig);
    assert.deepEqual(changes, [{ kind: "policy", atMs: ms(100), message: "NetworkPolicy shop/db was created" }]);
  });

  it("bothEnds adds the other node's denial to the flows of a node or a policy, and no other connection", async (start) => {
    const rig = await start(0, WEB.update, DB.update);
    const decision = { ...DENY, verdict: "allow", policy: "Policy/shop/web", rule: 0 } as const;
    await rig.at(50).upload("a", [flow(WEB.own, DB.far, 40, { decision, answered: 0 })]);
    await rig.upload("b", [calls("deny", 10, 40), flow(WEB.far, DB.own, 40, { port: 81 })]);
    for (const query of [{ node: "a" }, { policy: "shop/web" }]) {
      const read = async (bothEnds: boolean): Promise<string[]> => {
        const { flows } = await rig.query({ ...query, bothEnds });
        return flows.map((each) => `${each.node} ${each.port} ${each.decision.verdict}`).sort();
      };
      assert.deepEqual(await read(false), ["a 80 allow"]);
      assert.deepEqual(await read(true), ["a 80 allow", "b 80 deny"]);
    }
  });

  it("a change explains a denial even if it arrives together with more changes than a namespace keeps", async (start) => {
    const others = range(1500).map((i) => `other-${i}`);
    const version = (selector: string): Update[] => ["db", ...others].map((name) => policy(name, selector));
    const rig = await start(0, WEB.update, DB.update, ...version("a"));
    rig.at(100, ...version("b"));
    await rig.at(170).upload("b", [calls("deny", 101, 161)]);
    const { changes } = await denialOf(rig);
    assert.deepEqual(changes, [{ kind: "policy", atMs: ms(100), message: "NetworkPolicy shop/db was updated" }]);
  });

  it("a rollout's new label explains a denial, which the old pods' calls neither interrupt nor fix", async (start) => {
    const next = pod("shop/web-2", "10.0.1.3", { labels: { app: "storefront" } });
    const rig = await start(0, WEB.update, DB.update);
    rig.at(10, policy("db", "a")).at(90, next.update);
    await rig
      .at(290)
      .upload("b", [calls("allow", 11, 280), calls("deny", 100, 110, next), calls("deny", 200, 210, next)]);
    const { state, startMs, changes } = await denialOf(rig);
    const message = "The labels of shop/web changed: app=web became app=storefront";
    assert.deepEqual([state, startMs, changes], ["ongoing", ms(100), [{ kind: "labels", side: "source", message }]]);
    await rig
      .at(295, next.deleted)
      .at(400)
      .upload("b", [calls("allow", 300, 390)]);
    assert.equal((await denialOf(rig)).state, "fixed");

    const again = pod("shop/web-3", "10.0.1.4", { labels: { app: "storefront" } });
    const mixed = [calls("deny", 610, 611, again), calls("allow", 620, 630), calls("deny", 640, 641, again)];
    await rig.at(600, again.update).at(650).upload("b", mixed);
    assert.equal((await denialOf(rig)).startMs, ms(610), "a second rollout is another denial");
    await rig.at(660, WEB.deleted).commit();
    assert.equal((await denialOf(rig)).startMs, ms(610), "its start stays when the old pods are gone");
  });

  it("a small scan does not displace an older denial from a short answer", async (start) => {
    const scanner = pod("evil/scan-1", "10.0.1.9");
    const rig = await start(0, WEB.update, DB.update, scanner.update);
    const scan = range(150).map((port) => ({ ...calls("deny", 20, 21, scanner), port }));
    await rig.at(30).upload("b", [calls("deny", 10, 11), ...scan]);
    const { flows } = await rig.query({ verdict: "deny", limit: 100 });
    assert.deepEqual([flows.length, flows.at(-1)?.source.name], [100, "web"]);
  });

  it("a periodic job's denial starts with its first run, and not with an unrelated one long before", async (start) => {
    const namespace = (team: string): Update =>
      resource("Profile", "kns.shop", { spec: { labelsToApply: { "pcns.team": team } } });
    const rig = await start(0, WEB.update, DB.update, namespace("a"));
    await rig.at(100).upload("b", [calls("deny", 10, 12)]);
    const firstRun = 5 * DAY_SECS;
    rig.at(firstRun - 60, namespace("b"));
    for (const second of range(40).map((run) => firstRun + 7200 * run))
      await rig.at(second + 10).upload("b", [calls("deny", second, second + 2)]);
    const { startMs, changes } = await denialOf(rig);
    const messages = changes.map(({ message }) => message);
    assert.deepEqual(
      [startMs, messages],
      [ms(firstRun), ["The labels of namespace shop changed: team=a became team=b"]],
    );
  });
}
