import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { tempDirectory } from "@bulrush/testkit";
import { runCli, TESTDATA } from "../testing/run-cli.ts";
import type { Comparison, FlowChange } from "@bulrush/analysis/diff";
import { comparisonMarkdown } from "./markdown.ts";

const SHOP = join(TESTDATA, "shop");
const root = tempDirectory();

function deployment(name: string, app: string): string {
  const template = { metadata: { labels: { app } }, spec: { containers: [{ name: "c" }] } };
  const metadata = { name, namespace: "shop" };
  return JSON.stringify({ apiVersion: "apps/v1", kind: "Deployment", metadata, spec: { template } });
}

function file(name: string, text: string): string {
  writeFileSync(join(root, name), text);
  return join(root, name);
}

test("lists the connections of an added or removed workload under that workload", async () => {
  const api = file("api.json", deployment("api", "web"));
  const added = await runCli(["diff", "--against", SHOP, "-f", api, "-o", "markdown"]);
  assert.equal(added.code, 1);
  assert.match(
    added.out,
    /^### Network connectivity: \d+ opened, 0 closed\n\nAdded: <code>shop\/api<\/code> \(not isolated/,
  );
  assert.deepEqual(added.out.match(/(?<=<summary><code>)[^<]+/g), ["shop/api"]);
  assert.match(
    added.out,
    /^\| \*\*opened\*\* \| to <code>shop\/db<\/code> \| TCP 5432 \| .*NetworkPolicy shop\/db-only-from-web ingress&#91;0&#93;/m,
  );
  const removed = await runCli(["diff", "--against", SHOP, "--against", api, "--prune", "-f", SHOP, "-o", "markdown"]);
  assert.match(removed.out, /^\| closed \| to <code>shop\/db<\/code> \| TCP 5432 \| removed \|$/m);
});

test("shows the effect of changing a workload's labels", async () => {
  const argv = ["diff", "--against", SHOP, "--against", file("old.json", deployment("api", "api")), "-f", "-"];
  const { out } = await runCli([...argv, "-o", "markdown"], deployment("api", "web"));
  assert.match(out, /^### Network connectivity: 1 opened, 0 closed\n\n<details open><summary><code>shop\/db</);
  assert.match(out, /^\| \*\*opened\*\* \| from <code>shop\/api<\/code> \| TCP 5432 \|/m);
});

test("reports no change when a pod is replaced by an equal pod of its workload", async () => {
  const pod = (name: string, podIP: string): string =>
    JSON.stringify({
      apiVersion: "v1",
      kind: "Pod",
      metadata: { name, generateName: "api-", namespace: "shop", labels: { app: "web" } },
      spec: { nodeName: "node-1", containers: [] },
      status: { phase: "Running", podIP },
    });
  const argv = ["diff", "--against", SHOP, "--against", file("pod.json", pod("api-a", "10.0.1.8")), "--prune"];
  const { code, out } = await runCli([...argv, "-f", SHOP, "-f", "-", "-o", "markdown"], pod("api-b", "10.0.1.9"));
  assert.deepEqual([code, out], [0, "### Network connectivity: no changes\n"]);
});

test("merges address ranges that changed alike", async () => {
  const { out } = await runCli(["diff", "--against", SHOP, "--delete", join(SHOP, "policy.yaml"), "-o", "markdown"]);
  assert.match(out, /\| from <code>other\/guest<\/code>, <code>0\.0\.0\.0\/0<\/code> \| all traffic \|/);
});

/** Returns a comparison in which only the last of `count` changes opens a connection. */
function comparisonOf(count: number, name: string): Comparison {
  const changes = Array.from({ length: count }, (_, i): FlowChange => {
    const [before, after] = i === count - 1 ? (["deny", "allow"] as const) : (["allow", "deny"] as const);
    const sides = [{ side: "ingress", before: { verdict: before, by: name }, after: { verdict: after, by: name } }];
    return {
      from: name,
      to: `${name}${i}`,
      fromCount: 1,
      toCount: 1,
      before,
      after,
      sides,
      traffic: [],
      isAllTraffic: true,
    };
  });
  const names = [name, ...changes.map(({ to }) => to)];
  const members = Object.fromEntries(names.map((id) => [id, [{ id }]]));
  const counts = { losesDns: [], evaluatedFlows: count, endpointClasses: count, trafficClasses: 1 };
  return { changes, members, added: names, removed: names, incomplete: names, ...counts };
}

test("fits in a GitHub comment, keeps opened connections and counts the omitted rows", () => {
  for (const name of ["a", "\u{1f600}".repeat(1000)]) {
    const text = comparisonMarkdown(comparisonOf(2000, name));
    assert.ok(Buffer.byteLength(text) <= 60_000);
    assert.match(text, /^### Network connectivity: 1 opened, 1999 closed\n/);
    assert.match(text, /^\| \*\*opened/m);
    const shown = text.match(/^\| (?:closed|\*\*opened)/gm)?.length ?? 0;
    assert.match(text, new RegExp(`</details>\n\n\\*\\*${2000 - shown} of 2000 changes are not shown`));
  }
});

test("escapes Markdown, HTML and mentions in names", () => {
  const text = comparisonMarkdown(comparisonOf(1, "</code>|`x`\n@team [a](b) *c* _d_ :e: #1"));
  const contents = [...text.matchAll(/<code>(.*?)<\/code>/g)].map(([, content = ""]) => content);
  assert.ok(contents.length > 3);
  for (const content of contents)
    assert.match(content.replaceAll(/&#\d+;/g, ""), /^\/codexu000ateam a\(b\) c d e 10?$/);
});
