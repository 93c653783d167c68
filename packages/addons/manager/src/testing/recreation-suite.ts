import assert from "node:assert/strict";
import { createdNamespace, DAY_SECS, flow, lines, ms, pod, type RecordRig, update } from "./record-rig.ts";
import { DENY, type RecordTest, type Start, WEB } from "./record-test.ts";

const OUTSIDE = { address: "203.0.113.1" };
const OLD = pod("preview/app-1", "10.0.1.5", { created: 0, labels: { owner: "secret" } });
const PAYROLL = pod("preview/payroll-1", "10.0.1.6", { created: 0 });
const NEW = pod("preview/app-2", "10.0.1.7", { created: 120, labels: { owner: "secret" } });
const PREVIEW = new Set(["preview"]);
const POLICY = { type: "Policy", kind: "KubernetesNetworkPolicy", namespace: "preview", name: "closed" } as const;

const DELETED = [OLD.deleted, PAYROLL.deleted, update(createdNamespace("preview", 0).key, undefined)];

/** Records flows of the namespace `preview`, and deletes it at second 100. All of the test's flows share a bucket. */
async function deletePreview(start: Start): Promise<RecordRig> {
  const rig = await start(0, createdNamespace("shop", -DAY_SECS), createdNamespace("preview", 0), WEB.update);
  await rig
    .at(1, OLD.update, PAYROLL.update)
    .at(90, update(POLICY, { selector: "all()" }))
    .upload("a", [
      flow(OLD.own, OUTSIDE, 80, { count: 7, answered: 7 }),
      flow(PAYROLL.own, OUTSIDE, 80, { port: 5432 }),
      flow(WEB.own, OLD.far, 80, { count: 3, answered: 3 }),
    ]);
  await rig.at(100, ...DELETED).commit();
  return rig;
}

async function recreatePreview(start: Start): Promise<RecordRig> {
  const rig = await deletePreview(start);
  await rig.at(110, createdNamespace("preview", 110)).at(120, NEW.update).commit();
  return rig;
}

/** Registers the tests of a namespace that gets the name of a deleted one. */
export function recreationSuite(it: RecordTest): void {
  it("a recreated namespace reads only its own connections, even of a workload that recurs", async (start) => {
    const rig = await recreatePreview(start);
    assert.deepEqual(lines(await rig.query({}, PREVIEW)), []);
    await rig.at(140).upload("a", [flow(NEW.own, OUTSIDE, 130)]);
    // A node delivers one more connection of the deleted pod.
    await rig.at(150).upload("a", [flow(OLD.own, OUTSIDE, 95), flow(NEW.own, OUTSIDE, 140)]);
    const record = await rig.query({ timeline: true }, PREVIEW);
    assert.deepEqual(lines(record), ["preview/app > 203.0.113.1:80 2/2"]);
    assert.partialDeepStrictEqual(record.flows, [{ firstMs: ms(130), timeline: [2] }]);
    assert.partialDeepStrictEqual(record.coverage, [{ namespace: "preview", runningMs: 30_000 }]);
    assert.deepEqual(lines(await rig.query({ namespaces: ["preview"] })), [
      "preview/app > 203.0.113.1:80 2/2",
      "preview/app > 203.0.113.1:80 8/8",
      "preview/payroll > 203.0.113.1:5432 1/1",
      "shop/web > preview/app:80 3/3",
    ]);

    await rig.at(2 * DAY_SECS).commit();
    await rig.cleanUp();
    await rig.cleanUp();
    await rig.upload("a", [flow(NEW.own, OUTSIDE, 2 * DAY_SECS - 10)]);
    assert.deepEqual(lines(await rig.query({}, PREVIEW)), ["preview/app > 203.0.113.1:80 3/3"]);
  });

  it("a namespace whose stored lease has no creation time, as in 0.3.0, keeps its history", async (start) => {
    const namespace = createdNamespace("preview", -DAY_SECS);
    const undated = update(namespace.key, { ...(namespace.value as object), metadata: { name: "kns.preview" } });
    const before = await start(0, undated);
    await before
      .at(1, OLD.update)
      .at(90)
      .upload("a", [flow(OLD.own, OUTSIDE, 80)]);
    const rig = await start(4000, namespace, OLD.update);
    await rig.at(4100).upload("a", [flow(OLD.own, OUTSIDE, 4090)]);
    assert.deepEqual(lines(await rig.query({}, PREVIEW)), ["preview/app > 203.0.113.1:80 2/2"]);
  });

  it("a predecessor's late connection does not join the row of its successor", async (start) => {
    const rig = await recreatePreview(start);
    const call = (client: typeof OLD, second: number, port: number) => flow(client.own, OUTSIDE, second, { port });
    await rig.at(140).upload("a", [call(NEW, 130, 81), call(NEW, 130, 82), call(OLD, 95, 82)]);
    await rig.at(150).upload("a", [call(OLD, 95, 81)]);
    assert.deepEqual(lines(await rig.query({}, PREVIEW)), [
      "preview/app > 203.0.113.1:81 1/1",
      "preview/app > 203.0.113.1:82 1/1",
    ]);
  });

  it("a deleted namespace is unreadable until the record knows its successor", async (start) => {
    const rig = await deletePreview(start);
    assert.deepEqual(lines(await rig.query({}, PREVIEW)), []);
  });

  it("a tenant keeps its own connections to a predecessor, without the peer's name", async (start) => {
    const rig = await recreatePreview(start);
    await rig.at(200).upload("a", [flow(WEB.own, NEW.far, 190)]);
    const expected = ["shop/web > preview/*:80 3/3", "shop/web > preview/app:80 1/1"];
    assert.deepEqual(lines(await rig.query({}, new Set(["shop", "preview"]))), expected);
    // Whether the tenant may read a peer's namespace is decided later.
    assert.deepEqual(lines(await rig.query({}, new Set(["shop"]))), expected);
  });

  it("a denial in a recreated namespace is not explained by its predecessor's history", async (start) => {
    const rig = await recreatePreview(start);
    const relabeled = pod("preview/app-3", "10.0.1.8", { created: 121, labels: { owner: "other" } });
    const decision = { ...DENY, isolatedBy: ["KubernetesNetworkPolicy/preview/closed"] };
    rig.at(121, relabeled.update).at(140);
    await rig.upload("a", [flow(relabeled.own, OUTSIDE, 130, { decision, answered: 0 })]);
    const changesFor = async (readable?: ReadonlySet<string>) =>
      (await rig.query({ verdict: "deny" }, readable)).flows[0]?.denial?.changes.map(({ kind }) => kind);
    assert.deepEqual(await changesFor(), ["labels", "policy"]);
    assert.deepEqual(await changesFor(PREVIEW), []);
  });
}
