import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { tempDirectory } from "@bulrush/testkit";
import { HELM_VERSIONS } from "../../e2e/src/tests/deploy/chart.ts";
import { template } from "../../packages/lib/testkit/src/tools/helm.ts";
import { CHART } from "../../packages/lib/testkit/src/tools/paths.ts";
import { helmBinary } from "../../packages/lib/testkit/src/tools/programs.ts";
import { exec } from "./build.ts";
import { buildChart } from "./chart.ts";

const [TYPHA = "", AGENT = "", OTHER = ""] = ["a", "b", "c"].map((digit) => `sha256:${digit.repeat(64)}`);
const PINNED = [`example.com/x/bulrush-agent:2.0.0@${AGENT}`, `example.com/x/bulrush-typha:2.0.0@${TYPHA}`];

const docsUrl = "https://git.example.com/x/bulrush/blob/v2.0.0/docs";
const files = tempDirectory();
const chart = await buildChart(
  { version: "2.0.0", registry: "example.com/x", docsUrl, work: tempDirectory(), files, notRun: [] },
  { "bulrush-typha": TYPHA, "bulrush-agent": AGENT },
);

function imagesIn(manifests: string): string[] {
  return [...new Set(manifests.match(/(?<=image: ")[^"]+/g))].sort();
}

for (const [name, helm] of HELM_VERSIONS)
  test(`${name} keeps a release's digests in a mirror, and drops them for another tag`, async () => {
    const images = async (...args: string[]): Promise<string[]> => imagesIn(await template(args, helm, chart));
    assert.deepEqual(await images(), PINNED);
    assert.deepEqual(
      await images("--set=image.repository=mirror.example/x"),
      PINNED.map((image) => image.replace("example.com", "mirror.example")),
    );
    assert.deepEqual(await images(`--set=image.tag=fix,image.digests.agent=${OTHER}`), [
      `example.com/x/bulrush-agent:fix@${OTHER}`,
      "example.com/x/bulrush-typha:fix",
    ]);
  });

test("the plain manifests of a release are pinned to its digests", async () => {
  const archive = join(files, "bulrush-manifests_2.0.0.tar.gz");
  assert.deepEqual(imagesIn(await exec("tar", "-xOf", archive, "deploy/manifests")), PINNED);
});

test("the alerts of a release link to the troubleshooting guide at its tag, or to the user's copy", async () => {
  const monitoring = "--set=monitoring.enabled=true";
  const byDefault = await template([monitoring], undefined, chart);
  assert.ok(byDefault.includes(`runbook_url: ${docsUrl}/how-to/troubleshooting.md#typhadown\n`));
  const own = await template([monitoring, "--set=monitoring.runbookUrl=https://wiki.example/a"], undefined, chart);
  assert.ok(own.includes("runbook_url: https://wiki.example/a#typhadown\n"));
});

test("the chart and the manifests of a release cite pages only by URL", async () => {
  for (const archive of [chart, join(files, "bulrush-manifests_2.0.0.tar.gz")]) {
    const pages = (await exec("tar", "-xOf", archive)).match(/[^\s("]*docs\/[\w/-]+\.md/g) ?? [];
    assert.ok(pages.length > 5, archive);
    for (const page of pages) assert.ok(page.startsWith(`${docsUrl}/`), `${archive}: ${page}`);
  }
});

test("the notes say where bulrushctl is, for a release and for a clone", async () => {
  const notesOf = async (path: string): Promise<string> => {
    const output = await exec(await helmBinary(), "install", "bulrush", path, "--dry-run=client");
    return output.slice(output.indexOf("\nNOTES:"));
  };
  const ofRelease = await notesOf(chart);
  assert.ok(ofRelease.includes(`${docsUrl}/how-to/prerequisites.md#install-bulrushctl`), ofRelease);
  assert.doesNotMatch(ofRelease, /clone|repository/);
  assert.match(await notesOf(CHART), /in your clone[^]*node_modules\/\.bin/);
});
