import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { join } from "node:path";
import { test } from "node:test";
import { tempDirectory } from "@bulrush/testkit";
import { execa } from "execa";
import type { Arguments } from "./cli/command.ts";
import { timeoutMsOf } from "./cli/option-values.ts";
import { COMMANDS } from "./commands/table.ts";
import { BIN, runCli, spawnCli, TESTDATA } from "./testing/run-cli.ts";

const listedIn = (help: string): string[] => [...help.matchAll(/^ {2}([a-z][a-z-]+) /gm)].map(([, name = ""]) => name);
const namesIn = (menu: string): string[] => COMMANDS.filter((entry) => entry.menu === menu).map(({ name }) => name);

test("the executable lists at most 24 commands when run without arguments", async () => {
  const { code, out } = await spawnCli([]);
  assert.equal(code, 0);
  assert.deepEqual(listedIn(out).sort(), [...namesIn("main"), "debug"].sort());
  assert.ok(listedIn(out).length <= 24, out);
});

test("debug lists the inspection commands, which run only under it", async () => {
  for (const argv of [["debug"], ["debug", "--help"], ["help", "debug"]])
    assert.deepEqual(listedIn((await runCli(argv)).out), namesIn("debug"));
  for (const prefix of [["debug"], ["--context", "x", "debug", "-o", "text"]])
    assert.deepEqual(await runCli([...prefix, "selector", "format", "a=='b'"]), {
      code: 0,
      out: 'a == "b"\n',
      err: "",
    });
  assert.match((await runCli(["help", "debug", "calc"])).out, /^Usage: bulrushctl debug calc /);
  for (const name of ["status", "clac"]) assert.equal((await runCli(["debug", name])).code, 2);
});

test("a debug command without its parent names it", async () => {
  const argv = ["selector", "format", "a=='b'"];
  const { code, err } = await runCli(argv);
  assert.equal(code, 2);
  assert.match(err, /bulrushctl debug selector\?\nTry bulrushctl debug selector --help/);
});

test("completion offers only the commands that the help lists", async () => {
  const offered = async (...words: string[]) =>
    (await runCli(["complete", "--", ...words, ""])).out.match(/^[a-z-]+(?=\t)/gm);
  assert.deepEqual(await offered(), [...namesIn("main"), "debug"]);
  assert.deepEqual(await offered("debug"), namesIn("debug"));
});

test("every command with -o accepts the same names for the human format", async () => {
  for (const { name, load } of COMMANDS) {
    const choices = (await load()).options.find(({ short }) => short === "o")?.choices;
    if (choices === undefined) continue;
    assert.ok(!choices.includes("table"), name);
    assert.ok(choices.includes("json") || name === "watch", name);
  }
  const shop = ["-f", join(TESTDATA, "shop")];
  for (const argv of [["rules", ...shop], ["validate", ...shop], ["version"]])
    for (const format of ["text", "table"]) assert.deepEqual(await runCli([...argv, "-o", format]), await runCli(argv));
  // Without a table, wide has no columns to add.
  for (const argv of [["validate", ...shop], ["version"]])
    assert.deepEqual(await runCli([...argv, "-o", "wide"]), await runCli(argv));
});

test("kubectl's spellings are accepted", async () => {
  const shop = join(TESTDATA, "shop");
  const run = (line: string) => runCli(line.replace("@", shop).split(" "), "", { BULRUSH_DATASTORE_DIR: shop });
  const rows = [
    ["version --client", "--version"],
    ["get netpol -A", "get networkpolicies.networking.k8s.io --all-namespaces"],
    ["get -n shop pod/web pod/db", "get pods web db -n shop"],
    ["validate -R --filename @", "validate -f @"],
    ["rules --live -A", "rules --live"],
    ["apply --filename=@ --dry-run=client", "apply -f @ --dry-run"],
  ] as const;
  for (const [habit, usual] of rows) {
    const result = await run(habit);
    assert.deepEqual([result.code, result], [0, await run(usual)], habit);
  }
  for (const line of ["delete pod absent -A", "get pod/web svc/db", "validate -k @"])
    assert.equal((await run(line)).code, 2, line);
});

test("every option that takes a time is a --timeout that accepts units", async () => {
  for (const { name, load } of COMMANDS)
    for (const option of (await load()).options.filter((each) =>
      /timeout| (SECS|MS)$/.test(`${each.name} ${each.value}`),
    ))
      assert.equal(option.value, "DURATION", `${name} --${option.name}`);
  const msOf = (text: string): number => timeoutMsOf({ get: () => text } as unknown as Arguments, 1);
  assert.deepEqual(
    ["30", "0.5", "0", "30s", "5m", "1m30s", "250ms"].map(msOf),
    [30_000, 500, 0, 30_000, 300_000, 90_000, 250],
  );
  for (const text of ["", "-1", "-1s", "5x", "1.2.3", "25h"])
    assert.throws(() => msOf(text), { code: "CTL_USAGE" }, text);
});

/** The arguments with which a command gets as far as its datastore, cluster or agent. */
const REACHING_ARGUMENTS: Readonly<Record<string, string>> = {
  get: "netpol",
  apply: "-f shop",
  delete: "-f shop",
  wait: "-f shop --timeout 1s",
  explain: "--live --from shop/web --to shop/db --port 80",
  test: "policy-tests/shop.yaml --live",
  diff: "--live -f shop",
  connectivity: "--live",
  rules: "--live",
  watch: "--syncer felix --once --timeout 1s",
  "cleanup-nodes": "-f shop/policy.yaml",
  diagnostics: "/dev/null",
};

test("every command ends without any configuration, and leaves nothing that keeps the process alive", async () => {
  // serve-probe needs no configuration, and runs until it is stopped.
  const lines = COMMANDS.filter(({ name }) => name !== "serve-probe").map(({ name }) =>
    `${name} ${REACHING_ARGUMENTS[name] ?? ""}`.trim().split(" "),
  );
  // Unlike the executable, this script does not call process.exit(), which would hide a leak.
  const script = `
    import { runCli } from ${JSON.stringify(join(import.meta.dirname, "testing/run-cli.ts"))};
    for (const argv of ${JSON.stringify(lines)}) console.log(argv[0], (await runCli(argv)).code);`;
  const options = { cwd: TESTDATA, env: { HOME: tempDirectory() }, extendEnv: false, timeout: 180_000 };
  const { stdout } = await execa(
    options,
  )`${process.execPath} --conditions=bulrush-source --input-type=module -e ${script}`;
  assert.equal(stdout.split("\n").length, lines.length);
  for (const name of ["get", "apply", "delete", "initialize"]) assert.match(stdout, new RegExp(`^${name} 1$`, "m"));
  assert.equal((await spawnCli(["get", "netpol"], "", options.env)).code, 1);
});

test("every command has help with examples, and --help overrides invalid options", async () => {
  for (const entry of COMMANDS) {
    const command = await entry.load();
    assert.equal((await runCli([...(entry.menu === "debug" ? ["debug"] : []), entry.name, "--help"])).code, 0);
    assert.ok(command.examples.length > 0, entry.name);
  }
  const { code, out } = await runCli(["explain", "--nonsense", "--help"]);
  assert.equal(code, 0);
  assert.match(out, /^Usage: bulrushctl explain -f PATH/);
  assert.match(out, /^Examples:\n {2}# /m);
  assert.equal((await runCli(["help", "explain"])).out, out);
});

test("an invalid command line exits with 2 and prints a hint", async () => {
  assert.equal((await spawnCli(["validate"])).code, 2);
  const rows: readonly [argv: string[], err: RegExp][] = [
    [["explian"], /error: unknown command 'explian'\n {2}\(Did you mean explain\?\)\nTry bulrushctl --help/],
    [["validate"], /error: required option '-f, --file <PATH>' not specified\nTry bulrushctl validate --help/],
    [
      ["debug", "convert", "-f", "x", "-o", "xml"],
      /error: Unknown output format "xml"; supported formats: ndjson, json, yaml/,
    ],
    [["debug", "calc", "--hostname", "h"], /error: -f PATH or --stream is required/],
  ];
  for (const [argv, err] of rows) {
    const result = await runCli(argv);
    assert.deepEqual([result.code, result.out], [2, ""], argv.join(" "));
    assert.match(result.err, err);
  }
});

test("the executable exits silently when the output pipe is closed", async () => {
  const child = spawn(process.execPath, ["--conditions=bulrush-source", BIN, "help", "explain"], {
    stdio: ["ignore", "pipe", "pipe"],
  });
  child.stdout.destroy();
  let err = "";
  child.stderr.on("data", (chunk: Buffer) => (err += chunk.toString()));
  const code = await new Promise((resolve) => child.on("close", resolve));
  assert.deepEqual([code, err], [0, ""]);
});
