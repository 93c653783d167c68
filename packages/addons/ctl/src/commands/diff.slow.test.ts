import assert from "node:assert/strict";
import { copyFileSync, mkdtempSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { tempDirectory } from "@bulrush/testkit";
import type { Comparison } from "@bulrush/analysis/diff";
import { runCli, TESTDATA } from "../testing/run-cli.ts";

const SHOP = join(TESTDATA, "shop");
const POLICY = join(SHOP, "policy.yaml");
const V3 = "projectcalico.org/v3";
const root = tempDirectory();

/** Writes the resources to a temporary manifest file and returns its path. */
function manifest(name: string, ...items: readonly object[]): string {
  const path = join(root, `${name}.json`);
  writeFileSync(path, JSON.stringify({ apiVersion: "v1", kind: "List", items }));
  return path;
}

/** Returns a variant of the shop fixture's database policy that allows the given ports and external SSH. */
function dbPolicy(...ports: readonly number[]): object {
  return {
    apiVersion: "networking.k8s.io/v1",
    kind: "NetworkPolicy",
    metadata: { name: "db-only-from-web", namespace: "shop" },
    spec: {
      podSelector: { matchLabels: { app: "db" } },
      ingress: [
        { from: [{ podSelector: { matchLabels: { app: "web" } } }], ports: ports.map((port) => ({ port })) },
        { from: [{ ipBlock: { cidr: "203.0.113.0/24", except: ["203.0.113.64/26"] } }], ports: [{ port: 22 }] },
      ],
    },
  };
}

test("diff prints the changed flows with their deciding rules and exits with 1", async () => {
  const path = manifest("opened", dbPolicy(5432, 9187, 9188));
  const { code, out, err } = await runCli(["diff", "--against", SHOP, "-f", path]);
  assert.deepEqual([code, err], [1, ""]);
  const rule = (number: number): string => `NetworkPolicy shop/db-only-from-web ingress[${number}]`;
  assert.equal(
    out.replace(/ \(\d+ flows evaluated.*\n/, "\n"),
    `+ deny -> allow  shop/web -> shop/db  TCP 9187-9188
    ingress: was deny by NetworkPolicy shop/db-only-from-web (no rule allows it); now allow by ${rule(0)}

+ deny -> allow  203.0.113.0 (in 203.0.113.0/24) -> shop/db  TCP 22
    ingress: was deny by NetworkPolicy shop/db-only-from-web (no rule allows it); now allow by ${rule(1)}

2 opened, 0 closed
`,
  );
});

test("diff --delete and --prune show the effect of removing policies", async () => {
  const removed = await runCli(["diff", "--against", SHOP, "--delete", POLICY]);
  assert.equal(removed.code, 1);
  assert.match(removed.out, /^\+ deny -> allow {2}other\/guest -> shop\/db {2}all traffic$/m);
  assert.match(
    removed.out,
    /^\+ deny -> allow {2}other addresses \([0-9.]+\), 169\.254\.169\.254 -> shop\/db {2}all traffic$/m,
  );
  assert.match(
    removed.out,
    /was deny by NetworkPolicy shop\/db-only-from-web .*; now allow by default \(the pod is not isolated\)$/m,
  );
  const pruned = await runCli(["diff", "--against", SHOP, "--prune", "-f", join(SHOP, "cluster.yaml")]);
  assert.deepEqual([pruned.code, pruned.out], [1, removed.out], "pruning the policies must equal deleting them");
  const restored = await runCli(["diff", "--against", join(SHOP, "cluster.yaml"), "-f", POLICY]);
  assert.equal(restored.code, 1);
  assert.match(restored.out, /^- allow -> deny {2}other\/guest -> shop\/db {2}all traffic$/m);
});

test("diff exits with 0 when no flow changes", async () => {
  for (const argv of [
    ["-f", SHOP],
    ["-f", manifest("staged", { ...dbPolicy(1), apiVersion: V3, kind: "StagedKubernetesNetworkPolicy" })],
    ["-f", manifest("tier", { apiVersion: V3, kind: "Tier", metadata: { name: "t" }, spec: { order: 1 } })],
  ]) {
    const { code, out } = await runCli(["diff", "--against", SHOP, ...argv]);
    assert.equal(code, 0, out);
    assert.match(out, /^no flow changes \(/);
  }
});

test("diff -o json lists the endpoints and traffic of each change", async () => {
  const path = manifest("json", dbPolicy(5432, 9187));
  const { code, out } = await runCli(["diff", "--against", SHOP, "-f", path, "-o", "json"]);
  assert.equal(code, 1);
  const comparison = JSON.parse(out) as Comparison;
  assert.deepEqual(
    comparison.changes.map(({ from, to, before, after: verdictAfter, traffic }) => [
      from,
      to,
      before,
      verdictAfter,
      traffic,
    ]),
    [
      [
        "shop/web",
        "shop/db",
        "deny",
        "allow",
        [{ protocol: "tcp", ports: [{ first: 9187, last: 9187 }], ipVersions: [4] }],
      ],
      [
        "203.0.113.0 (in 203.0.113.0/24)",
        "shop/db",
        "deny",
        "allow",
        [{ protocol: "tcp", ports: [{ first: 22, last: 22 }], ipVersions: [4] }],
      ],
    ],
  );
  assert.ok(comparison.evaluatedFlows > 0 && comparison.incomplete.length === 0);
});

test("diff groups equivalent pods into one class and compares flows within the class", async () => {
  const pod = (name: string, ip: string, app: string): object => ({
    apiVersion: "v1",
    kind: "Pod",
    metadata: { name, namespace: "n", labels: { app } },
    spec: { nodeName: "one", containers: [] },
    status: { phase: "Running", podIP: ip, podIPs: [{ ip }] },
  });
  const pods = manifest(
    "pods",
    { apiVersion: "v1", kind: "Namespace", metadata: { name: "n" } },
    ...[1, 2, 3, 4].map((i) => pod(`w${i}`, `10.0.0.${i}`, "w")),
    pod("db", "10.0.0.9", "db"),
  );
  const closed = manifest("closed", {
    apiVersion: "networking.k8s.io/v1",
    kind: "NetworkPolicy",
    metadata: { name: "closed", namespace: "n" },
    spec: { podSelector: { matchLabels: { app: "w" } }, policyTypes: ["Ingress"] },
  });
  const { out } = await runCli(["diff", "--against", pods, "-f", closed]);
  assert.match(
    out,
    /^- allow -> deny {2}n\/db, other addresses \([0-9.]+\) -> n\/w1 \(and 3 like it\) {2}all traffic$/m,
  );
  assert.match(out, /^- allow -> deny {2}n\/w1 \(and 3 like it\) -> n\/w2 \(and 3 like it\) {2}all traffic$/m);
  const withNewPod = await runCli(["diff", "--against", pods, "-f", manifest("more", pod("new", "10.0.0.5", "w"))]);
  assert.match(withNewPod.out, /^added endpoints: n\/new$/m);
});

test("diff detects changes at host endpoints", async () => {
  const host = {
    apiVersion: V3,
    kind: "HostEndpoint",
    metadata: { name: "all", labels: { role: "node" } },
    spec: { node: "node-1", interfaceName: "*" },
  };
  const policy = {
    apiVersion: V3,
    kind: "GlobalNetworkPolicy",
    metadata: { name: "no-ssh" },
    spec: {
      selector: "role == 'node'",
      applyOnForward: true,
      types: ["Ingress"],
      ingress: [{ action: "Deny", protocol: "TCP", destination: { ports: [23] } }, { action: "Allow" }],
    },
  };
  const before = manifest("host", host, { ...policy, spec: { ...policy.spec, ingress: [{ action: "Allow" }] } });
  const { code, out } = await runCli([
    "diff",
    "--against",
    before,
    "--against",
    SHOP,
    "-f",
    manifest("no-ssh", policy),
  ]);
  assert.equal(code, 1);
  assert.match(out, /-> hostendpoint:node-1\/all {2}TCP 23$/m);
  assert.match(
    out,
    /ingress \(normal\) at host endpoint node-1\/all: was allow by .* ingress\[0\] .*; now deny by GlobalNetworkPolicy\/no-ssh ingress\[0\]/,
  );
});

test("diff reports an incomplete comparison and exits with 2 when --max-flows is reached", async () => {
  const argv = ["diff", "--against", SHOP, "-f", manifest("bounded", dbPolicy(5432, 9187))];
  const all = /\((\d+) flows evaluated/.exec((await runCli(argv)).out)?.[1];
  const { code, out } = await runCli([...argv, "--max-flows", "1"]);
  assert.equal(code, 2);
  assert.match(out, /^incomplete: stopped at the limit of 1 evaluated flows: raise --max-flows$/m);
  const atLimit = await runCli([...argv, "--max-flows", String(all)]);
  assert.deepEqual([atLimit.code, atLimit.out.includes("incomplete")], [1, false]);
});

test("diff exits with 2 when no flow changes but a manifest is invalid", async () => {
  const broken = join(root, "broken.yaml");
  writeFileSync(broken, 'kind: "open\n');
  const misspelledKind = {
    apiVersion: V3,
    kind: "NetworkPolice",
    metadata: { name: "p", namespace: "shop" },
    spec: {},
  };
  const unknown = manifest("unknown", misspelledKind);
  const rows: readonly (readonly [argv: readonly string[], files: number])[] = [
    [["--against", SHOP, "-f", unknown], 1],
    [["--against", SHOP, "-f", broken], 1],
    [["--against", SHOP, "--delete", broken], 1],
    [["--against", SHOP, "--prune", "-f", SHOP, "-f", broken, "-f", unknown], 2],
  ];
  for (const [argv, files] of rows) {
    const { code, out } = await runCli(["diff", ...argv]);
    assert.equal(code, 2, argv.join(" "));
    assert.match(out, /^no flow changes/);
    const reasons = out.matchAll(/^incomplete: a change in (.*) was not evaluated: .* unreadable manifests\./gm);
    const filesPerReason = Array.from(reasons, ([, names = ""]) => names.split(", ").length);
    assert.deepEqual(filesPerReason, [files], out);
  }
  const unchanged = await runCli(["diff", "--against", SHOP, "--against", broken, "-f", SHOP]);
  assert.equal(unchanged.code, 0, "an unchanged unreadable file must not block the comparison");
  const changed = await runCli(["diff", "--against", SHOP, "-f", broken, "--delete", POLICY, "-o", "json"]);
  assert.equal(changed.code, 1, "changed flows must take precedence over the invalid manifest");
  assert.match((JSON.parse(changed.out) as Comparison).incomplete.join(), /broken\.yaml was not evaluated/);
});

test("diff --live uses the configured datastore as the baseline", async () => {
  const env = { DATASTORE_TYPE: "file", BULRUSH_DATASTORE_DIR: SHOP };
  const { code, out } = await runCli(["diff", "--live", "--delete", POLICY], "", env);
  assert.equal(code, 1);
  assert.match(out, /^\+ deny -> allow {2}other\/guest -> shop\/db {2}all traffic$/m);
  assert.equal((await runCli(["diff", "--live", "-f", SHOP], "", env)).code, 0);
});

test("diff rejects missing options, conflicting options and missing files", async () => {
  const rows: readonly (readonly [argv: readonly string[], err: RegExp])[] = [
    [["-f", SHOP], /Specify the baseline/],
    [["--live", "--against", SHOP, "-f", SHOP], /Specify the baseline/],
    [["--against", SHOP], /No change specified/],
    [["--against", SHOP, "--prune", "-f", SHOP, "--delete", POLICY], /--prune already deletes/],
    [["--against", SHOP, "-f", SHOP, "--max-flows", "many"], /--max-flows many is not a whole number/],
    [["--against", join(root, "none"), "-f", SHOP], /none/],
  ];
  for (const [argv, err] of rows) {
    const result = await runCli(["diff", ...argv]);
    assert.equal(result.code, 2, argv.join(" "));
    assert.match(result.err, err);
  }
});

const STAGED_DB = {
  ...dbPolicy(9187),
  apiVersion: V3,
  kind: "StagedKubernetesNetworkPolicy",
};

test("diff --enforce-staged shows the effect of staged policies from manifests and from a datastore", async () => {
  const path = manifest("staged-db", STAGED_DB);
  const applied = await runCli(["diff", "--against", SHOP, "-f", path, "--enforce-staged"]);
  assert.equal(applied.code, 1, applied.err);
  assert.match(applied.out, /^\+ deny -> allow {2}shop\/web -> shop\/db {2}TCP 9187$/m);
  assert.match(applied.out, /^- allow -> deny {2}shop\/web -> shop\/db {2}TCP 5432$/m);
  const inBaseline = await runCli(["diff", "--against", SHOP, "--against", path, "--enforce-staged"]);
  assert.deepEqual(
    [inBaseline.code, inBaseline.out],
    [1, applied.out],
    "a staged policy in the baseline must have the same effect",
  );
  const directory = mkdtempSync(join(root, "live-"));
  for (const name of ["cluster.yaml", "policy.yaml"]) copyFileSync(join(SHOP, name), join(directory, name));
  writeFileSync(join(directory, "staged.json"), JSON.stringify(STAGED_DB));
  const env = { DATASTORE_TYPE: "file", BULRUSH_DATASTORE_DIR: directory };
  const live = await runCli(["diff", "--live", "--enforce-staged"], "", env);
  assert.deepEqual([live.code, live.out.slice(0, applied.out.length)], [1, applied.out], live.err);
});

test("diff --enforce-staged removes the policy targeted by stagedAction: Delete", async () => {
  const metadata = { name: "db-only-from-web", namespace: "shop" };
  const stagedDeletion = {
    apiVersion: V3,
    kind: "StagedKubernetesNetworkPolicy",
    metadata,
    spec: { stagedAction: "Delete" },
  };
  const { code, out } = await runCli([
    "diff",
    "--against",
    SHOP,
    "-f",
    manifest("staged-deletion", stagedDeletion),
    "--enforce-staged",
  ]);
  const deletion = manifest("deletion", { ...dbPolicy(1) });
  assert.deepEqual([code, out], [1, (await runCli(["diff", "--against", SHOP, "--delete", deletion])).out]);
});

test("diff --enforce-staged uses the last staged policy of a name, and reports no change without staged policies", async () => {
  const same = { ...STAGED_DB, spec: (dbPolicy(5432) as { spec: object }).spec };
  const [old, fixed] = [manifest("old", STAGED_DB), manifest("fixed", same)];
  const argv = ["diff", "--against", SHOP, "--against", old, "-f", fixed, "--enforce-staged"];
  assert.doesNotMatch((await runCli(argv)).out, /TCP 9187|TCP 5432/);
  const none = await runCli(["diff", "--against", SHOP, "--enforce-staged"]);
  assert.equal(none.code, 0, none.out);
  const both = await runCli(["diff", "--against", SHOP, "--enforce-staged", "--delete", old]);
  assert.equal(both.code, 2);
});

test("diff finds a changed name in a Calico rule or a network set, wherever the name must resolve to", async () => {
  const calico = (kind: string, spec: object): object => ({
    apiVersion: V3,
    kind,
    metadata: { name: "names", namespace: "shop", labels: { set: "names" } },
    spec,
  });
  const allow = (destination: object) =>
    calico("NetworkPolicy", {
      order: 1,
      selector: "app == 'web'",
      egress: [{ action: "Allow", destination }, { action: "Deny" }],
    });
  const set = (...allowedEgressDomains: string[]) => calico("NetworkSet", { allowedEgressDomains });
  const changes = async (before: object[], after: object): Promise<string[]> => {
    const old = before.flatMap((object, i) => ["--against", manifest(`names-${i}`, object)]);
    const { out } = await runCli(["diff", "--against", SHOP, ...old, "-f", manifest("names-new", after)]);
    return out.match(/^[+-] .* shop\/web -> .*/gm)?.sort() ?? [];
  };
  assert.deepEqual(await changes([allow({ domains: ["api.*.com"] })], allow({ domains: ["api.*", "api.a.com"] })), [
    "+ deny -> allow  shop/web -> api.*  all traffic",
  ]);
  assert.deepEqual(await changes([allow({ selector: "has(set)" }), set("*.com")], set("www.*.com", "a.org", "b.org")), [
    "+ deny -> allow  shop/web -> a.org  all traffic",
    "+ deny -> allow  shop/web -> b.org  all traffic",
    "- allow -> deny  shop/web -> *.com  all traffic",
  ]);
  const inNetwork = allow({ selector: "has(set)", nets: ["198.51.100.0/24"] });
  const [added] = await changes([inNetwork, set("a.org")], set("a.org", "b.org"));
  assert.match(added ?? "", /^\+ .* b.org at an address in 198.51.100.0\/24 /);
});

test("diff compares flows to domain names", async () => {
  const allowing = (name: string, ...domainNames: readonly string[]): string =>
    manifest(name, {
      apiVersion: "policy.networking.k8s.io/v1alpha2",
      kind: "ClusterNetworkPolicy",
      metadata: { name: "names" },
      spec: {
        tier: "Admin",
        priority: 1,
        subject: { pods: { namespaceSelector: {}, podSelector: { matchLabels: { app: "web" } } } },
        egress: [
          { action: "Accept", to: [{ domainNames }] },
          { action: "Deny", to: [{ networks: ["0.0.0.0/0"] }] },
        ],
      },
    });
  const before = ["diff", "--against", SHOP, "--against", allowing("narrow", "api.example.com", "example.org")];
  const { code, out, err } = await runCli([...before, "-f", allowing("wide", "*.example.com")]);
  assert.equal(code, 1, err);
  assert.deepEqual(out.match(/^[+-] .*/gm)?.sort(), [
    "+ deny -> allow  any pod with app=web in any other namespace -> *.example.com  all traffic",
    "+ deny -> allow  shop/web -> *.example.com  all traffic",
    "- allow -> deny  any pod with app=web in any other namespace -> example.org  all traffic",
    "- allow -> deny  shop/web -> example.org  all traffic",
  ]);
  assert.doesNotMatch(out, /incomplete/);
});
