import assert from "node:assert/strict";
import { cpSync, mkdirSync, readFileSync, renameSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { waitFor } from "@bulrush/testkit";
import { writeManifest } from "../../harness/lab/write-manifest.ts";
import { BAD_MANIFESTS, DEFAULT_ALLOWED_FLOWS } from "./bad-manifests.ts";
import { GATE_POLICY, WAIT_OPTIONS, type BadInputFixture } from "./fixture.ts";

const FLOWS = ["alice 8080", "alice 8081", "bob 8080", "bob 8081"] as const;

/** Probes each flow to the pod `edge/gate` and returns the flows that connect. */
async function probeAllowedFlows(fixture: BadInputFixture): Promise<string[]> {
  const results = await Promise.all(
    FLOWS.map((flow) => {
      const [client = "", port] = flow.split(" ");
      return fixture.connects(`edge/${client}`, "edge/gate", Number(port));
    }),
  );
  return FLOWS.filter((_, i) => results[i]);
}

async function waitForProblems(fixture: BadInputFixture, context: string, patterns: readonly RegExp[]): Promise<void> {
  let problems: readonly string[] = [];
  await waitFor(
    `${context}: reported in /api/v1/status: ${patterns.join(" ")}`,
    async () => {
      ({ problems } = await fixture.status());
      return patterns.length === 0
        ? problems.length === 0
        : patterns.every((pattern) => problems.some((line) => pattern.test(line)));
    },
    { timeoutMs: 45_000, diagnostics: () => problems.join("\n") },
  );
}

function loggedProblems(fixture: BadInputFixture): readonly string[] {
  return fixture.log("typha").flatMap(({ problem }) => (typeof problem === "string" ? [problem] : []));
}

/** Registers one test per invalid manifest. Each checks that other traffic and valid edits are unaffected. */
export function manifestTests(getFixture: () => BadInputFixture): void {
  for (const { name, files, expectedProblems, allowedFlows = DEFAULT_ALLOWED_FLOWS } of BAD_MANIFESTS) {
    void test(`reports an invalid manifest: ${name}`, async () => {
      const fixture = getFixture();
      const before = new Map(
        Object.keys(files).map((file) => [file, file === "gate.yaml" ? readFileSync(fixture.file(file)) : undefined]),
      );
      try {
        for (const [file, content] of Object.entries(files)) writeFileSync(fixture.file(file), content);
        await fixture.applyValidEdit(name);
        await waitForProblems(fixture, name, expectedProblems);
        // Logs are buffered, so a problem can appear in the status API before it appears in the log.
        for (const pattern of expectedProblems)
          await waitFor(
            `${name}: logged: ${pattern}`,
            () => loggedProblems(fixture).some((line) => pattern.test(line)),
            WAIT_OPTIONS,
          );
        assert.equal((await fixture.status()).ready, true);
        await waitFor(
          `${name}: only [${allowedFlows.join(", ")}] reach edge/gate`,
          async () => (await probeAllowedFlows(fixture)).join() === allowedFlows.join(),
          WAIT_OPTIONS,
        );
        fixture.checkTraffic(name);
      } finally {
        for (const [file, content] of before)
          if (content === undefined) rmSync(fixture.file(file));
          else writeManifest(fixture.file(file), content.toString());
      }
      await waitForProblems(fixture, `${name}, fixed`, []);
      await waitFor(
        `${name}, fixed`,
        async () => (await probeAllowedFlows(fixture)).join() === DEFAULT_ALLOWED_FLOWS.join(),
        WAIT_OPTIONS,
      );
      fixture.checkTraffic(`${name}, fixed`);
    });
  }

  void test("rewriting, replacing or briefly removing a file does not change the ruleset", async () => {
    const fixture = getFixture();
    const before = fixture.generations();
    const operations: readonly (() => void)[] = [
      () => {
        rmSync(fixture.file("gate.yaml"));
        writeFileSync(fixture.file("gate.yaml"), GATE_POLICY);
      },
      () => writeManifest(fixture.file("gate.yaml"), GATE_POLICY),
      () => {
        writeFileSync(fixture.file("gate.yaml"), "");
        writeFileSync(fixture.file("gate.yaml"), GATE_POLICY);
      },
      () => renameSync(fixture.file("gate.yaml"), fixture.file("gate2.yaml")),
      () => renameSync(fixture.file("gate2.yaml"), fixture.file("gate.yaml")),
    ];
    for (const operation of operations) {
      operation();
      // Write an invalid marker file. Typha's warning about it proves that Typha has reread the manifest directory.
      writeFileSync(fixture.file("seen.yaml"), "apiVersion: x/v1\nkind: Seen\n");
      await waitForProblems(fixture, "the directory was read", [/^seen\.yaml/]);
      rmSync(fixture.file("seen.yaml"));
      await waitForProblems(fixture, "the directory was read", []);
    }
    assert.equal(fixture.generations(), before);
    assert.deepEqual(await probeAllowedFlows(fixture), DEFAULT_ALLOWED_FLOWS);
    fixture.checkTraffic("a file that is removed and recreated");
  });
}

/** Registers tests that replace or remove manifest directories and check that their policies stay enforced. */
export function directoryTests(getFixture: () => BadInputFixture): void {
  void test("keeps policies when their directory is replaced or becomes unreadable", async () => {
    const fixture = getFixture();
    const policy = (allow: string): string => GATE_POLICY.replace("name: gate,", "name: more,").replace("alice", allow);
    writeManifest(fixture.file("more/policy.yaml"), policy("nobody"));
    writeManifest(
      fixture.file("more/deny.yaml"),
      policy("x")
        .replace("more,", "deny,")
        .replace(/spec:[^]*/, DENY_ALL_SPEC),
    );
    await waitFor("the directory is read", async () => (await probeAllowedFlows(fixture)).length === 0, WAIT_OPTIONS);

    // Swap in a directory with the same name that contains one malformed file and one valid file.
    mkdirSync(fixture.file("other"));
    writeFileSync(fixture.file("other/deny.yaml"), "kind: [");
    writeFileSync(fixture.file("other/policy.yaml"), policy("nobody"));
    renameSync(fixture.file("more"), fixture.file("../removed"));
    renameSync(fixture.file("other"), fixture.file("more"));
    await fixture.applyValidEdit("a replaced directory");
    await waitForProblems(fixture, "a file in the new directory", [
      /^more\/deny\.yaml:1: .*keeping the last valid contents of the file/,
    ]);
    assert.deepEqual(await probeAllowedFlows(fixture), []);

    // Use symlink loops to make first the file and then the directory unreadable.
    rmSync(fixture.file("more/deny.yaml"));
    symlinkSync("deny.yaml", fixture.file("more/deny.yaml"));
    await fixture.applyValidEdit("a file replaced by a symlink loop");
    await waitForProblems(fixture, "a file replaced by a symlink loop", [/^more\/deny\.yaml: Cannot (read|access)/]);
    assert.deepEqual(await probeAllowedFlows(fixture), []);
    rmSync(fixture.file("more"), { recursive: true });
    symlinkSync("more", fixture.file("more"));
    await fixture.applyValidEdit("a directory replaced by a symlink loop");
    await waitForProblems(fixture, "a directory replaced by a symlink loop", [/^more: Cannot (read|access)/]);
    assert.deepEqual(await probeAllowedFlows(fixture), []);
    fixture.checkTraffic("unreadable directories");

    rmSync(fixture.file("more"));
    await waitForProblems(fixture, "the directory is removed", []);
    await waitFor(
      "the directory's policies are removed",
      async () => (await probeAllowedFlows(fixture)).join() === DEFAULT_ALLOWED_FLOWS.join(),
      WAIT_OPTIONS,
    );
  });

  void test("keeps the ruleset unchanged while the manifest directory is missing", async () => {
    const fixture = getFixture();
    const before = fixture.generations();
    renameSync(fixture.manifestDir, `${fixture.manifestDir}.away`);
    await waitForProblems(fixture, "the directory is missing", [
      /manifests: .*No such file or directory.*keeping the last valid contents/,
    ]);
    assert.deepEqual(await probeAllowedFlows(fixture), DEFAULT_ALLOWED_FLOWS);
    cpSync(`${fixture.manifestDir}.away`, fixture.manifestDir, { recursive: true });
    await waitForProblems(fixture, "another directory with the same files", []);
    assert.equal(fixture.generations(), before);
    await fixture.applyValidEdit("another directory with the same files");
    fixture.checkTraffic("a missing manifest directory");
  });

  void test("parsing a large file does not delay edits to other files", async () => {
    const fixture = getFixture();
    writeFileSync(fixture.file("large.yaml"), "- {a: [b, {c: d}]}\n--- ]\n".repeat(200_000));
    const startMs = performance.now();
    for (let i = 0; i < 4; i++) await fixture.applyValidEdit("while a large file is read");
    // The large file's errors are not reported yet, which proves that the edits did not wait for it to be parsed.
    assert.deepEqual((await fixture.status()).problems, [], `after ${performance.now() - startMs} ms`);
    assert.match((await fixture.status()).health, /felix-cache.*in sync/);
    rmSync(fixture.file("large.yaml"));
    await fixture.applyValidEdit("after a large file");
    fixture.checkTraffic("a large file");
  });

  void test("agents keep their connections and Typha stays ready after all invalid manifests", async () => {
    const fixture = getFixture();
    const ids = (await fixture.clients()).map(({ connectionId }) => connectionId.replace(/^.*-/, ""));
    assert.deepEqual(ids, ["1", "2", "3"]);
    for (const host of ["host-a", "host-b"] as const) {
      assert.ok(fixture.lab.agent(host).isRunning);
      const lines = fixture.log(`agent-${host}`).filter(({ level }) => level === "error" || level === "fatal");
      assert.deepEqual(lines, []);
    }
    const { ready, problems } = await fixture.status();
    assert.deepEqual([ready, problems], [true, []]);
  });
}

const DENY_ALL_SPEC = `spec:
  order: 1
  selector: name == 'gate'
  types: [Ingress]
  ingress: [{action: Deny}]
`;
