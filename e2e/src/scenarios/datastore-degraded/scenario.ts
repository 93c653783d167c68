import assert from "node:assert/strict";
import { seededRandom } from "@bulrush/base";
import { CALICO_CRD_V1, CALICO_V3 } from "@bulrush/model";
import { Choices } from "@bulrush/testkit";
import { type KubeObject, KubeResponseError } from "../../harness/kube/kube-admin.ts";
import { KubeServer } from "../../harness/kube/kube-server.ts";
import { ShippedRole } from "../../harness/kube/shipped-role.ts";
import { TyphaProcess } from "../../harness/typha-process.ts";
import { LabNetwork } from "../../harness/lab/network.ts";
import { DegradedCluster, TIMESTAMP_TOLERANCE_MS } from "./cluster.ts";
import { retryUntilServed, loadPermissiveCrds, put } from "./crds.ts";
import { calicoCases, NAMESPACE, KUBERNETES_CASES, REJECTED_BY_API_SERVER, type KindCase } from "./objects.ts";
import type { Scenario, ScenarioFigures, ScenarioOptions } from "../scenario.ts";

/** Resource kinds that the felix syncer does not watch, or whose spec it passes through. */
const OTHER_KINDS = ["BGPFilter", "BGPPeer", "BlockAffinity", "CalicoNodeStatus"] as const;

/**
 * Runs a Typha process with the shipped RBAC role against a degraded cluster.
 *
 * 1. Start with half of Calico's CRDs missing, one kind forbidden by RBAC, and one invalid object per kind.
 * 2. Grant access to the forbidden kind.
 * 3. Install the missing CRDs.
 * 4. Revoke the access, then grant it again.
 * 5. Fix the invalid objects.
 *
 * After each step, updates to unaffected objects must reach clients. Readiness, metrics and logs must report each
 * problem with its kind, reason and start time until it is fixed. Typha must never restart or send a deletion.
 */
async function run({ seed, quick, progress }: ScenarioOptions): Promise<ScenarioFigures> {
  progress(`seed ${seed}`);
  const network = new LabNetwork();
  const groups = quick ? [seed % 2 === 1 ? CALICO_CRD_V1 : CALICO_V3] : [CALICO_CRD_V1, CALICO_V3];
  let [changes, slowestMs] = [0, 0];
  for (const group of groups) {
    const figures = await runWithGroup(group, new Choices(seededRandom(seed)), progress);
    changes += figures.changes;
    slowestMs = Math.max(slowestMs, figures.slowestMs);
  }
  network.close();
  return {
    seed,
    groups: groups.join(" "),
    kinds: calicoCases("").length + KUBERNETES_CASES.length,
    changes,
    slowestMs,
  };
}

interface BrokenCluster {
  readonly kube: KubeServer;
  readonly role: ShippedRole;
  /** Kinds that the API server serves and that Typha has permission to read. */
  readonly present: readonly KindCase[];
  readonly forbidden: KindCase;
  readonly missing: readonly KindCase[];
  readonly install: (kind: string) => Promise<KubeObject>;
  /** Removes the permission to read the forbidden kind from Typha's RBAC role. */
  readonly forbid: () => Promise<void>;
}

/** Starts an API server with missing CRDs, a forbidden kind and invalid objects. The affected kinds are random. */
async function startBrokenCluster(group: string, choices: Choices): Promise<BrokenCluster> {
  const cases = calicoCases(group);
  // Always install ClusterInformation, because Typha serves no clients without it.
  const required = cases.filter(({ kind }) => kind === "ClusterInformation");
  const rest = cases.filter((kindCase) => !required.includes(kindCase));
  const shuffled = choices.some(rest, rest.length, rest.length);
  const half = Math.floor(cases.length / 2);
  const missing = shuffled.slice(0, half);
  const [forbidden, ...readable] = shuffled.slice(half);
  assert.ok(forbidden !== undefined);
  const kube = await KubeServer.start();
  const { admin } = kube;
  const crds = await loadPermissiveCrds(admin, group.split("/")[0] ?? "");
  const install = (kind: string): Promise<KubeObject> => admin.create(crds.get(kind) ?? assert.fail(kind));
  for (const { kind } of [...required, forbidden, ...readable]) await install(kind);
  for (const kind of OTHER_KINDS) await install(kind);
  for (const crd of (await loadPermissiveCrds(admin, "policy.networking.k8s.io")).values()) await admin.create(crd);
  await admin.createNamespace(NAMESPACE);
  await admin.create({ apiVersion: "v1", kind: "Node", metadata: { name: "n1" } });
  for (const object of REJECTED_BY_API_SERVER)
    await assert.rejects(admin.create(object), (error) => error instanceof KubeResponseError && error.status === 422);
  const role = await ShippedRole.install(admin);
  const spec = crds.get(forbidden.kind)?.["spec"] as { readonly names: { readonly plural: string } };
  const forbid = (): Promise<void> => role.without(spec.names.plural);
  await forbid();
  const present = [...required, ...readable, ...KUBERNETES_CASES];
  for (const { valid, invalid } of [...present, forbidden]) {
    await retryUntilServed(() => put(admin, valid(0)));
    await put(admin, invalid);
  }
  return { kube, role, present, forbidden, missing, install, forbid };
}

async function runWithGroup(
  group: string,
  choices: Choices,
  progress: ScenarioOptions["progress"],
): Promise<{ readonly changes: number; readonly slowestMs: number }> {
  const { kube, role, present, forbidden, missing, install, forbid } = await startBrokenCluster(group, choices);
  const { admin } = kube;
  progress(`${group}: ${forbidden.kind} is forbidden; missing CRDs: ${missing.map(({ kind }) => kind).join(", ")}`);
  const startedMs = Date.now();
  const typha = await TyphaProcess.start({ kubeconfig: kube.kubeconfigFor("typha", role.token) });
  const { pid } = typha;
  const degraded = new DegradedCluster(kube, typha);
  const latenciesMs: number[] = [];
  try {
    progress("1: checking that unaffected kinds sync and problems are reported");
    latenciesMs.push(await degraded.expectUpdates("with one kind forbidden", present));
    const notInSync = new RegExp(
      `${forbidden.kind} is not in sync: Cannot list: .*forbidden.*\\(DATASTORE_UNAUTHORIZED, since (\\S+)\\)`,
    );
    const notServed =
      /The API server does not serve \w+ \((?:crd\.)?projectcalico\.org.*\(DATASTORE_NOT_FOUND, since \S+\)/;
    const readinessText = await degraded.expectReadiness("Typha is not ready because of the forbidden kind", {
      ready: false,
      patterns: [
        notInSync,
        notServed,
        ...missing.map(({ kind }) => new RegExp(`\\b${kind}\\b.*: The API server does not serve `)),
      ],
    });
    const since = Date.parse(notInSync.exec(readinessText)?.[1] ?? "");
    assert.ok(since >= startedMs - TIMESTAMP_TOLERANCE_MS && since <= Date.now(), readinessText);
    assert.deepEqual([...(await degraded.degradedKinds("DATASTORE_UNAUTHORIZED")).keys()], [forbidden.kind]);
    const absent = missing.map(({ kind }) => kind).sort();
    assert.deepEqual([...(await degraded.degradedKinds("DATASTORE_NOT_FOUND")).keys()].sort(), absent);
    await degraded.expectInvalidReported(present, startedMs);
    assert.ok(!typha.statuses.includes("in-sync"), typha.statuses.join(", "));
    assert.equal(typha.state.has(forbidden.validPath), false);
    await degraded.expectLog("Cannot sync resource kind", forbidden.kind);

    progress("2: granting the RBAC permission");
    await role.without();
    latenciesMs.push(await degraded.expectUpdates("with all RBAC permissions", [...present, forbidden]));
    await degraded.expectReadiness("Typha is ready and still reports the missing CRDs", {
      ready: true,
      patterns: [notServed],
    });
    await degraded.expectReadinessWithout(
      "the forbidden kind is no longer reported",
      /DATASTORE_UNAUTHORIZED|not in sync/,
    );
    assert.deepEqual((await degraded.degradedKinds("DATASTORE_UNAUTHORIZED")).size, 0);
    await degraded.expectLog("Resource kind recovered", forbidden.kind);
    await typha.until("the client receives the in-sync status", () => assert.equal(typha.statuses.at(-1), "in-sync"));
    await degraded.expectInvalidReported([...present, forbidden], startedMs);

    progress("3: installing the missing CRDs");
    for (const { kind } of missing) await install(kind);
    for (const { invalid } of missing) await retryUntilServed(() => put(admin, invalid));
    const all = [...present, forbidden, ...missing];
    latenciesMs.push(await degraded.expectUpdates("with all CRDs", all));
    await degraded.expectReadinessWithout("the missing CRDs are no longer reported", notServed);
    assert.deepEqual([...(await degraded.degradedKinds("DATASTORE_NOT_FOUND")).keys()], []);
    for (const { kind } of missing) await degraded.expectLog("Resource kind recovered", kind);
    await degraded.expectInvalidReported(all, startedMs);

    progress("4: revoking the RBAC permission while the kind is watched");
    const revokedMs = Date.now();
    await forbid();
    // A watch is authorized only when it starts, so restart the API server to force new watches.
    await kube.apiserver.restart();
    const unauthorized = new RegExp(`${forbidden.kind}\\b.*failed: .*\\(DATASTORE_UNAUTHORIZED, since (\\S+)\\)`);
    await typha.until("the revoked permission is reported", async () => {
      const { text } = await typha.readiness();
      const sinceMs = Date.parse(unauthorized.exec(text)?.[1] ?? "");
      assert.ok(sinceMs >= revokedMs - TIMESTAMP_TOLERANCE_MS && sinceMs <= Date.now(), text);
    });
    latenciesMs.push(
      await degraded.expectUpdates(
        "after the permission was revoked",
        all.filter((kindCase) => kindCase !== forbidden),
      ),
    );
    await role.without();
    latenciesMs.push(await degraded.expectUpdates("after the permission was restored", all));
    await degraded.expectReadinessWithout("the revoked permission is no longer reported", /DATASTORE_UNAUTHORIZED/);
    await degraded.expectReadiness("Typha is ready again", { ready: true, patterns: [/in sync, \d+ keys/] });
    assert.deepEqual(typha.deleted, [], "Typha sent spurious deletions");

    progress("5: fixing the invalid objects");
    for (const { fixed } of all) await put(admin, fixed);
    await degraded.expectValues(
      "Typha serves the fixed objects",
      all.flatMap((kindCase) => [
        [kindCase.fixed, kindCase.fixedPath] as const,
        [kindCase.valid(degraded.version), kindCase.validPath] as const,
      ]),
    );
    await degraded.expectInvalidReported([], startedMs);
    await degraded.expectReadinessWithout("the invalid objects are no longer reported", /\d+ invalid \w+ object/);
    assert.deepEqual((await typha.status()).problems, []);
    await degraded.expectInvalidLogged(all);
    const final = await degraded.expectReadiness("Typha is ready", {
      ready: true,
      patterns: [/in sync, \d+ keys\s*$/m],
    });
    progress(final.trimEnd());
    assert.deepEqual(typha.deleted, [], "Typha sent spurious deletions");
    assert.ok(typha.isRunning && typha.pid === pid);
  } finally {
    await typha.stop();
    await kube.stop();
  }
  return { changes: degraded.changes, slowestMs: Math.max(...latenciesMs) };
}

export const datastoreDegraded: Scenario = {
  name: "datastore-degraded",
  summary: "Typha reports missing CRDs, RBAC denials and invalid objects, and keeps syncing everything else",
  needsKube: true,
  run,
};
