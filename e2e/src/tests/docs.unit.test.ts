/** Checks the links, names, limits and messages in the documentation against the code. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { existsSync, globSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { runCli } from "@bulrush/ctl/testing";
import { FELIX_TABLE } from "@bulrush/config";
import { DATASTORE_ERROR_CODES } from "@bulrush/datastore/testing";
import { assertGolden } from "@bulrush/testkit";
import { TYPHA_TABLE } from "@bulrush/typha/testing";
import { REPOSITORY } from "../harness/paths.ts";
import { supportPage } from "../scenarios/neighbors/support-page.ts";
import { SCENARIOS } from "../scenarios/registry.ts";

/** The programs themselves supply the names on these pages, so only the links need a check. */
const PROGRAM_OUTPUT = ["docs/reference/commands.md", "docs/reference/metrics.md"];
const PAGES = [
  ...globSync("docs/**/*.md", { cwd: REPOSITORY, exclude: PROGRAM_OUTPUT }),
  "deploy/README.md",
  "deploy/helm/bulrush/README.md",
  "README.md",
  "DESIGN.md",
  "SECURITY.md",
  "CHANGELOG.md",
].sort();
const readText = (page: string): string => readFileSync(join(REPOSITORY, page), "utf8");

/** Returns the first capture group of every match in the documentation, with the path of its page. */
function findMatches(pattern: RegExp, pages = PAGES): readonly (readonly [page: string, text: string])[] {
  return pages.flatMap((page) => [...readText(page).matchAll(pattern)].map(([, text = ""]) => [page, text] as const));
}

/** Returns the link anchors that GitHub generates for a Markdown file's headings. */
function readAnchors(file: string): ReadonlySet<string> {
  const headings = [...readFileSync(file, "utf8").matchAll(/^#+ (.*)$/gm)].map(([, heading = ""]) => heading);
  return new Set(
    headings.map((heading) =>
      heading
        .toLowerCase()
        .replaceAll(/[^\p{L}\p{N} _-]/gu, "")
        .replaceAll(" ", "-"),
    ),
  );
}

test("the support table of other software equals the setups of the neighbors scenario", () => {
  assertGolden(join(REPOSITORY, "docs/reference/neighbors.md"), supportPage());
});

test("the index links to every page", () => {
  const index = readText("docs/contents.md");
  for (const page of globSync("**/*.md", { cwd: join(REPOSITORY, "docs") }))
    assert.ok(page === "contents.md" || index.includes(`](${page})`), page);
});

test("each common search term appears in a heading", () => {
  const headings = findMatches(/^#+ (.*)$/gm).filter(([page]) => page.startsWith("docs/"));
  const text = headings.map(([, heading]) => heading).join("\n");
  for (const term of [
    "install",
    "upgrade",
    "roll back",
    "uninstall",
    "RBAC",
    "certificate rotation",
    "sizing",
    "connection limit",
    "rebalancing",
    "backpressure",
    "fail closed",
    "troubleshooting",
  ])
    assert.match(text, new RegExp(`\\b${term}\\b`, "i"));
});

test("relative links resolve to existing files and headings", () => {
  const otherPages = globSync(
    ["CONTRIBUTING.md", "RELEASING.md", "{e2e,proto,packages,packages/{,lib/,addons/}*}/*.md"],
    {
      cwd: REPOSITORY,
    },
  );
  const links = findMatches(/\]\(([^)\s]+)\)/g, [...PAGES, ...PROGRAM_OUTPUT, ...otherPages]).filter(
    ([, link]) => !/^[a-z]+:/.test(link),
  );
  assert.ok(links.length > 20);
  for (const [page, link] of links) {
    const [path = "", anchor] = link.split("#");
    const target = path === "" ? join(REPOSITORY, page) : join(REPOSITORY, dirname(page), path);
    assert.ok(existsSync(target), `${page}: ${link}`);
    if (anchor !== undefined) assert.ok(readAnchors(target).has(anchor), `${page}: ${link}`);
  }
});

test("each file that the architecture page links to declares the function or class that the link names", () => {
  const links = [...readText("docs/design/architecture.md").matchAll(/\[`([#\w]+)`\]\(([^)]+\.ts)\)/g)];
  assert.ok(links.length > 0);
  for (const [, name, file = ""] of links) {
    const declaration = new RegExp(`^(?:export (?:function|class) | {2}(?:async )?)${name}[ (<]`, "m");
    assert.ok(declaration.test(readText(join("docs/design", file))), `${file} does not declare ${name}`);
  }
});

test("documentation paths in alerts, manifests and source code resolve", () => {
  const files = globSync(["deploy/**/*.{yaml,tpl,txt}", "packages/{,lib/,addons/}*/src/**/*.ts"], { cwd: REPOSITORY });
  const paths = findMatches(/\bdocs\/([\w/-]+\.md(?:#[\w-]+)?)/g, files);
  const programLinks = findMatches(/\bdocsLink\(\s*"([^"]+)"/g, files);
  const chartLinks = findMatches(/"bulrush\.docsLink" \(list \S+ "([^"]+)"/g, files);
  assert.ok(paths.length > 20 && programLinks.length > 20 && chartLinks.length > 5);
  for (const [file, reference] of [...paths, ...programLinks, ...chartLinks]) {
    const [path = "", anchor] = reference.split("#");
    const page = join(REPOSITORY, "docs", path);
    assert.ok(existsSync(page), `${file}: ${reference}`);
    if (anchor !== undefined) assert.ok(readAnchors(page).has(anchor), `${file}: ${reference}`);
  }
});

test("documented repository paths exist", () => {
  const paths = findMatches(/\b((?:deploy|e2e|packages|proto|scripts|docs)\/[\w./-]*[\w/])/g);
  for (const [page, path] of paths)
    assert.ok(existsSync(join(REPOSITORY, path)) || path.includes("/dist"), `${page}: ${path}`);
});

test("documented settings exist in the settings tables", () => {
  const known = new Set([
    ...Object.keys(TYPHA_TABLE).map((name) => `TYPHA_${name.toUpperCase()}`),
    ...Object.keys(FELIX_TABLE).map((name) => `FELIX_${name.toUpperCase()}`),
  ]);
  const settings = findMatches(/\b((?:TYPHA|FELIX)_[A-Z0-9]+)\b(?![*_])/g);
  assert.ok(settings.length > 20);
  for (const [page, name] of settings) assert.ok(known.has(name), `${page}: ${name}`);
});

/** Returns the Calico metrics that the documentation lists as unsupported. */
function readUnsupportedMetrics(): readonly string[] {
  const section =
    /^## Unsupported metrics\n([^]*?)^## /m.exec(readText("docs/reference/calico-compatibility.md"))?.[1] ?? "";
  const firstCells = section.split("\n").flatMap((line) => /^\| (`[^|]*) \|/.exec(line)?.[1] ?? []);
  return firstCells.flatMap((cell) => [...cell.matchAll(/`([a-z_]+)`/g)].map(([, name = ""]) => name));
}

/** Returns the concatenated source code of all packages, excluding test files. */
function readSources(): string {
  const files = globSync("{proto,packages/{,lib/,addons/}*}/{src,bin}/**/*.ts", { cwd: REPOSITORY }).filter(
    (file) => !file.includes(".test."),
  );
  return files.map((file) => readText(file)).join("\n");
}

test("messages in the troubleshooting tables occur in the source code", () => {
  const code = readSources().replaceAll(/IPv\$\{\w+\}/g, "IPv4");
  const messages = findMatches(/^\| Message \|.*\n((?:\|.*\n)+)/gm)
    .flatMap(([, table]) => table.match(/^\|[^|]+/gm) ?? [])
    .flatMap((cell) => [...cell.matchAll(/`([^`]+)`/g)].map(([, message = ""]) => message));
  assert.ok(messages.length > 30);
  for (const message of messages) assert.ok(code.includes(message), message);
});

test("documented environment variables and metrics occur in the source code", () => {
  const code = readSources();
  for (const [page, name] of findMatches(/\b(BULRUSH_[A-Z_]+)\b/g)) assert.ok(code.includes(name), `${page}: ${name}`);
  // prom-client defines the process_* and nodejs_* metrics; start-metrics.test.ts checks those.
  const metrics = findMatches(/`((?:typha|felix|bulrush)_[a-z_]+)`/g).filter(([, name]) => !name.endsWith("_"));
  assert.ok(metrics.length > 12);
  const absent = readUnsupportedMetrics();
  assert.ok(absent.length > 10);
  for (const [page, name] of metrics)
    assert.equal(new RegExp(`\\b${name}\\b`).test(code), !absent.includes(name), `${page}: ${name}`);
});

/** Parses a documented limit, such as "16 MiB" or "10,000", into bytes or a count. */
function parseLimit(text: string): number {
  const [, number = "", unit = ""] = /([\d,]+)(?: ([KMG]iB))?/.exec(text) ?? [];
  const shift = { "": 0, KiB: 10, MiB: 20, GiB: 30 }[unit] ?? Number.NaN;
  return Number(number.replaceAll(",", "")) * 2 ** shift;
}

test("documented limits equal the constants in the source code", () => {
  const rows = [...readText("docs/reference/limits.md").matchAll(/^\| ([^|]+) \| (\d[^|]*) \| (.*)$/gm)];
  assert.ok(rows.length > 10);
  for (const [, description = "", bound = "", effect = ""] of rows) {
    const [, file, name] = /<!-- (\S+) (\w+) -->/.exec(effect) ?? [];
    assert.ok(file && name, `${description}: name the source file and the constant in a comment`);
    // Find the first constant or field called `name` in the source file. Its value may use multiplication, powers
    // and left shifts, which apply from left to right.
    const match = new RegExp(`\\b${name}(?:: number)?(?: =|:) ([\\d_]+(?: (?:\\*\\*?|<<) [\\d_]+)*)`).exec(
      readText(file),
    );
    const [first = "", ...rest] = (match?.[1] ?? "").replaceAll("_", "").split(" ");
    let value = Number(first);
    for (let i = 0; i < rest.length; i += 2) {
      const operand = Number(rest[i + 1]);
      if (rest[i] === "**") value **= operand;
      else value *= rest[i] === "*" ? operand : 2 ** operand;
    }
    assert.equal(parseLimit(bound), value, `${description}: ${bound}, in ${file} ${name} ${match?.[1] ?? "not found"}`);
  }
});

test("documented error codes exist", () => {
  const codes = findMatches(/`(DATASTORE_[A-Z_]+)`/g).filter(([, code]) => !["DATASTORE_TYPE"].includes(code));
  assert.ok(codes.length > 2);
  for (const [page, code] of codes)
    assert.ok((DATASTORE_ERROR_CODES as readonly string[]).includes(code), `${page}: ${code}`);
});

test("documented subcommands, npm scripts and scenarios exist", async () => {
  for (const [page, command] of findMatches(/\bbulrushctl ((?:debug )?[a-z][a-z-]+)\b/g)) {
    const { out } = await runCli(["help", ...command.split(" ")]);
    assert.match(out, new RegExp(`^Usage: bulrushctl (debug )?${command}\\s`), `${page}: bulrushctl ${command}`);
  }
  const { scripts } = JSON.parse(readText("package.json")) as { scripts: Readonly<Record<string, string>> };
  for (const [page, name] of findMatches(/\bnpm run ([a-z][a-z0-9:]*)/g))
    assert.ok(name in scripts, `${page}: npm run ${name}`);
  for (const [page, name] of findMatches(/\bnpm run e2e -- ([a-z][a-z-]+)/g))
    assert.ok(
      SCENARIOS.some((scenario) => scenario.name === name),
      `${page}: ${name}`,
    );
});

test("documented manifests validate without warnings", () => {
  // A render command is an input of the action, even if it writes a manifest.
  const manifests = findMatches(/^```yaml\n(?!render)([^]*?)^```$/gm).filter(([, it]) => it.includes("apiVersion:"));
  assert.ok(manifests.length > 0);
  const program = join(REPOSITORY, "node_modules", ".bin", "bulrushctl");
  for (const [page, text] of manifests) {
    const { status, stderr } = spawnSync(program, ["validate", "-f", "-"], { input: text, encoding: "utf8" });
    assert.deepEqual([status, stderr], [0, ""], page);
  }
});

test("documented ports equal the default settings", () => {
  const table = readText("docs/reference/configuration.md");
  const ports = {
    TYPHA_SERVERPORT: 5473,
    TYPHA_WEBHOOKPORT: TYPHA_TABLE.WebhookPort.default,
    TYPHA_HEALTHPORT: TYPHA_TABLE.HealthPort.default,
    TYPHA_PROMETHEUSMETRICSPORT: TYPHA_TABLE.PrometheusMetricsPort.default,
    TYPHA_ADMINPORT: TYPHA_TABLE.AdminPort.default,
    FELIX_HEALTHPORT: FELIX_TABLE.HealthPort.default,
    FELIX_PROMETHEUSMETRICSPORT: FELIX_TABLE.PrometheusMetricsPort.default,
  };
  for (const [name, port] of Object.entries(ports))
    assert.match(table, new RegExp(`^\\| ${port} \\|.*\\| ${name} \\|$`, "m"));
});
