import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { tempDirectory } from "@bulrush/testkit";
import { runCli } from "../testing/run-cli.ts";

const root = tempDirectory();
const MINUTE_MS = 60_000;
const HOST = `# The host.
apiVersion: projectcalico.org/v3
kind: HostEndpoint
metadata: { name: eth0, labels: { role: web } }
spec: { node: web-1, interfaceName: eth0 }
`;

function policy(name: string, action: "Allow" | "Deny", order = 10, annotations: object = {}): string {
  const spec = { order, selector: "role == 'web'", ingress: [{ action }] };
  return JSON.stringify({
    apiVersion: "projectcalico.org/v3",
    kind: "GlobalNetworkPolicy",
    metadata: { name, annotations },
    spec,
  });
}

/** Returns a directory datastore in which one file has a host and a policy that allows everything. Freezes the time. */
function setUp(t: TestContext) {
  t.mock.timers.enable({ apis: ["Date"], now: Date.UTC(2030, 0, 1) });
  const directory = mkdtempSync(join(root, "d"));
  writeFileSync(join(directory, "host.yaml"), `${HOST}---\n${policy("web", "Allow")}\n`);
  const run = (line: string, input = "") => runCli(line.split(" "), input, { BULRUSH_DATASTORE_DIR: directory });
  const explain = (source: string) => run(`explain ${source} --from 203.0.113.7 --to node:web-1 --port 2222`);
  return {
    directory,
    run,
    explain,
    tryOut: (manifest: string, within = "5m") => run(`apply -f - --confirm-within ${within}`, manifest),
    /** Returns the verdict on which the files and the datastore agree. */
    verdict: async () => {
      const [live, files] = [await explain("--live"), await explain(`-f ${directory}`)].map(
        ({ out }) => out.split(" ")[0],
      );
      assert.equal(live, files);
      return live;
    },
  };
}

for (const [change, manifest] of Object.entries({ edit: policy("web", "Deny"), creation: policy("new", "Deny", 1) })) {
  test(`an unconfirmed ${change} applies until its deadline, and can then be retried but not confirmed`, async (t) => {
    const { run, tryOut, verdict, explain } = setUp(t);
    const applied = await tryOut(manifest);
    assert.equal(applied.code, 0, applied.err);
    assert.match(applied.err, /Run "bulrushctl confirm" before 2030-01-01T00:05:00Z/);
    assert.equal(await verdict(), "deny");
    assert.match((await explain("--live")).err, /at 2030-01-01T00:05:00Z unless it is confirmed/);
    t.mock.timers.tick(5 * MINUTE_MS);
    assert.equal(await verdict(), "allow");
    assert.match((await explain("--live")).err, /was not confirmed by 2030-01-01T00:05:00Z/);
    assert.match((await run("confirm")).err, /Too late to confirm GlobalNetworkPolicy/);
    await tryOut(manifest);
    assert.equal(await verdict(), "deny");
    t.mock.timers.tick(5 * MINUTE_MS);
    assert.equal(await verdict(), "allow");
  });

  test(`a confirmed ${change} is permanent`, async (t) => {
    const { directory, run, tryOut, verdict } = setUp(t);
    await tryOut(manifest);
    assert.match((await run("confirm")).out, /^globalnetworkpolicies\/\w+ confirmed\n$/);
    t.mock.timers.tick(10 * MINUTE_MS);
    assert.equal(await verdict(), "deny");
    assert.match((await run("confirm")).err, /No change is waiting/);
    assert.ok(readFileSync(join(directory, "host.yaml"), "utf8").startsWith(HOST));
  });
}

test("a second unconfirmed edit returns to the last confirmed version", async (t) => {
  const { tryOut, verdict } = setUp(t);
  await tryOut(policy("web", "Deny"));
  await tryOut(policy("web", "Deny", 11));
  t.mock.timers.tick(5 * MINUTE_MS);
  assert.equal(await verdict(), "allow");
});

test("confirm needs names while two changes are pending, and leaves the other change pending", async (t) => {
  const { run, tryOut } = setUp(t);
  await tryOut(policy("a", "Deny"));
  await tryOut(policy("b", "Deny"), "6m");
  assert.match(
    (await run("confirm")).err,
    /Several changes are unconfirmed: GlobalNetworkPolicy a .* GlobalNetworkPolicy b/,
  );
  assert.match((await run("confirm gnp a missing")).err, /missing does not exist: nothing was confirmed/);
  assert.equal((await run("confirm -f -", policy("a", "Deny"))).out, "globalnetworkpolicies/a confirmed\n");
  assert.equal((await run("confirm")).out, "globalnetworkpolicies/b confirmed\n");
});

test("confirm fails for a change that the manager has reverted, but not for a policy that did not change", async (t) => {
  const { run } = setUp(t);
  assert.equal((await run("confirm -f -", policy("web", "Allow"))).out, "globalnetworkpolicies/web unchanged\n");
  for (const line of ["confirm -f -", "confirm gnp web"]) {
    const { code, err } = await run(line, policy("web", "Deny"));
    assert.equal(code, 1);
    assert.match(err, /GlobalNetworkPolicy web has no change to confirm/);
  }
});

test("confirm does not take another pending change for one that has expired", async (t) => {
  const { run, tryOut } = setUp(t);
  await tryOut(policy("mine", "Deny"));
  await tryOut(policy("theirs", "Deny"), "1h");
  t.mock.timers.tick(5 * MINUTE_MS);
  assert.match((await run("confirm")).err, /Several changes are unconfirmed/);
});

test("apply --confirm-within writes nothing if a change could not be reverted, and says when nothing changed", async (t) => {
  const { tryOut, verdict } = setUp(t);
  const refused = await tryOut(`${HOST.replace("eth0 }", "eth1 }")}---\n${policy("web", "Deny")}`);
  assert.match(
    refused.err,
    /hostendpoints\/eth0: Only changes to policies can revert themselves.*nothing was written/s,
  );
  assert.equal(await verdict(), "allow");
  assert.match(
    (await tryOut(`${HOST}---\n${policy("web", "Allow")}`)).err,
    /No policy changed, so nothing will be reverted/,
  );
});

test("a manifest cannot hide a policy in its previous spec from apply or diff", async (t) => {
  const { directory, run } = setUp(t);
  // Each failsafe port multiplies the flows that diff evaluates.
  const spec = { failsafeInboundHostPorts: [], failsafeOutboundHostPorts: [] };
  const settings = {
    apiVersion: "projectcalico.org/v3",
    kind: "FelixConfiguration",
    metadata: { name: "default" },
    spec,
  };
  writeFileSync(join(directory, "settings.json"), JSON.stringify(settings));
  const hidden = (deadline: string) =>
    policy("web", "Allow", 10, {
      "bulrush.io/confirm-by": deadline,
      "bulrush.io/previous-spec": JSON.stringify({ selector: "role == 'web'", ingress: [{ action: "Deny" }] }),
    });
  assert.match(
    (await run("apply -f -", hidden("2031-01-01T00:00:00Z"))).err,
    /Must equal the spec that this change replaces/,
  );
  for (const baseline of ["--live", `--against ${directory}`]) {
    const diff = (manifest: string) => run(`diff ${baseline} -f -`, manifest);
    const pending = await diff(hidden("2031-01-01T00:00:00Z"));
    assert.equal(pending.code, 2);
    assert.match(pending.out, /GlobalNetworkPolicy web returns to its previous version at 2031/);
    assert.match((await diff(hidden("2029-01-01T00:00:00Z"))).out, /^- allow -> deny/);
    const removal = policy("web", "Allow", 10, { "bulrush.io/confirm-by": "2029-01-01T00:00:00Z" });
    assert.match((await diff(removal)).out, /^- allow -> deny/);
  }
});

test("rollback undoes only unconfirmed changes, with their metadata", async (t) => {
  const { run, tryOut, verdict } = setUp(t);
  await tryOut(policy("kept", "Allow", 20));
  await run("confirm");
  const stored = async () => (await run("get gnp --export -o yaml")).out.replaceAll(/ +annotations: \{\}\n/g, "");
  const before = await stored();
  const file = [policy("kept", "Allow", 20), policy("new", "Deny", 1), policy("web", "Deny", 10, { a: "1" })].join(
    "\n---\n",
  );
  await tryOut(policy("web", "Deny", 11, { b: "1" }));
  await tryOut(file);
  const actions = async () => (await run("rollback -f -", file)).out.match(/\w+$/gm);
  assert.deepEqual(await actions(), ["unchanged", "deleted", "restored"]);
  assert.deepEqual([await verdict(), await stored()], ["allow", before]);
  assert.deepEqual(await actions(), ["unchanged", "absent", "unchanged"]);
  assert.match((await run("rollback")).err, /No change is waiting/);
});

test("apply keeps another writer's annotation, and removes one that it applied", async (t) => {
  const { directory, run } = setUp(t);
  writeFileSync(join(directory, "db.json"), policy("db", "Allow", 10, { theirs: "1" }));
  await run("apply -f -", policy("db", "Deny", 10, { mine: "1" }));
  await run("apply -f -", policy("db", "Deny"));
  assert.deepEqual((await run("get gnp db -o yaml")).out.match(/theirs|mine|bulrush/g), ["theirs"]);
});

test("apply removes an annotation that another writer set before the manifest had it", async (t) => {
  const { directory, run } = setUp(t);
  const stored = { a: "1", b: "1", "bulrush.io/applied-keys": "annotations/a" };
  writeFileSync(join(directory, "db.json"), policy("db", "Allow", 10, stored));
  await run("apply -f -", policy("db", "Allow", 10, { a: "1", b: "1" }));
  await run("apply -f -", policy("db", "Allow", 10, { a: "1" }));
  assert.deepEqual((await run("get gnp db -o yaml")).out.match(/\b[ab]: /g), ["a: "]);
});

test("a draft replaces a policy that is not a draft only by force", async (t) => {
  const { run } = setUp(t);
  const apply = (labels: object, flags = "") => {
    const metadata = { name: "db", namespace: "shop", labels };
    const manifest = { apiVersion: "networking.k8s.io/v1", kind: "NetworkPolicy", metadata, spec: { podSelector: {} } };
    return run(`apply -f -${flags}`, JSON.stringify(manifest));
  };
  const draft = { "app.kubernetes.io/created-by": "bulrush-suggest" };
  await apply({});
  assert.match((await apply(draft)).err, /Rename the draft.*nothing was written/s);
  assert.match((await apply(draft, " --force-conflicts")).out, /configured/);
  assert.match((await apply(draft)).out, /unchanged/);
});

test("apply names the changes that a rollback keeps", async (t) => {
  const { tryOut } = setUp(t);
  const tier = "{ apiVersion: projectcalico.org/v3, kind: Tier, metadata: { name: new }, spec: {} }";
  const staged = policy("next", "Deny").replace("Global", "StagedGlobal");
  const { err } = await tryOut([tier, staged, policy("web", "Deny")].join("\n---\n"));
  assert.match(err, /a rollback keeps them: Tier new(,| and) StagedGlobalNetworkPolicy next\.\n/);
});

test("a draft's Calico policy is written last and rolled back first", async (t) => {
  const { run, tryOut } = setUp(t);
  const labels = { "app.kubernetes.io/created-by": "bulrush-suggest" };
  const header = { apiVersion: "networking.k8s.io/v1", kind: "NetworkPolicy", spec: { podSelector: {} } };
  const calico = { ...header, apiVersion: "projectcalico.org/v3", spec: { selector: "all()" } };
  const items = [
    { ...header, metadata: { name: "cart", labels } },
    { ...calico, metadata: { name: "cart-domains", labels } },
    { ...header, metadata: { name: "web", labels } },
  ];
  const names = ({ out }: { out: string }) => out.match(/[\w-]+(?= )/g);
  const applied = await tryOut(JSON.stringify({ apiVersion: "v1", kind: "List", items }));
  assert.deepEqual(names(applied), ["cart", "web", "cart-domains"]);
  assert.deepEqual(names(await run("rollback")), ["cart-domains", "cart", "web"]);
});
