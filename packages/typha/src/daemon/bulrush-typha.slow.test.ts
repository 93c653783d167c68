import assert from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import { randomInt } from "node:crypto";
import { once } from "node:events";
import { readFileSync, renameSync, statSync, writeFileSync } from "node:fs";
import { get } from "node:http";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { test, type TestContext } from "node:test";
import { tempDirectory } from "@bulrush/testkit";
import { dial, testHello } from "../testing/websocket-client.ts";

const BIN = new URL("../../bin/bulrush-typha.ts", import.meta.url).pathname;

interface RunResult {
  readonly code: number | null;
  readonly stdout: string;
  readonly stderr: string;
}

async function run(args: readonly string[]): Promise<RunResult> {
  const child = spawn(process.execPath, ["--conditions=bulrush-source", BIN, ...args], { stdio: "pipe" });
  let stdout = "";
  let stderr = "";
  child.stdout.on("data", (chunk) => (stdout += String(chunk)));
  child.stderr.on("data", (chunk) => (stderr += String(chunk)));
  const [code] = (await once(child, "close")) as [number | null];
  return { code, stdout, stderr };
}

test("bulrush-typha --help lists settings, endpoints and exit codes, and --version prints the version", async () => {
  const [help, version, subcommand] = await Promise.all([run(["--help"]), run(["-v"]), run(["version"])]);
  assert.equal(help.code, 0);
  for (const expected of ["BULRUSH_DATASTORE_DIR", "TYPHA_CLIENTCN", "/readiness", "--config-file", "Exit codes"])
    assert.ok(help.stdout.includes(expected), expected);
  assert.match(version.stdout, /^\d+\.\d+\.\d+\n$/);
  assert.equal(subcommand.stdout, version.stdout);
});

test("bulrush-typha exits with 2 and an error message on an invalid command line", async () => {
  const [option, argument] = await Promise.all([run(["--confg", "x"]), run(["serve"])]);
  assert.equal(option.code, 2);
  assert.match(option.stderr, /--confg/);
  assert.equal(argument.code, 2);
  assert.match(argument.stderr, /Unexpected argument "serve"/);
});

type Line = Readonly<Record<string, unknown>>;

interface Daemon {
  readonly child: ChildProcess;
  readonly directory: string;
  /** Waits for the first log line with this message and these fields. */
  waitForLog(message: string, fields?: Line): Promise<Line>;
  /** Waits until the named server listens, and returns its port. */
  port(server: "sync" | "health" | "metrics"): Promise<number>;
}

function startDaemon(
  t: TestContext,
  file: string,
  env: (directory: string) => Readonly<Record<string, string>> = () => ({}),
): Daemon {
  const directory = tempDirectory();
  writeFileSync(join(directory, "typha.cfg"), file);
  const child = spawn(
    process.execPath,
    ["--conditions=bulrush-source", BIN, "--config-file", join(directory, "typha.cfg")],
    {
      stdio: ["ignore", "pipe", "inherit"],
      env: {
        NODE_COMPILE_CACHE: process.env["NODE_COMPILE_CACHE"],
        DATASTORE_TYPE: "file",
        BULRUSH_DATASTORE_DIR: directory,
        TYPHA_HEALTHENABLED: "true",
        TYPHA_HEALTHPORT: "0",
        TYPHA_PROMETHEUSMETRICSENABLED: "true",
        TYPHA_PROMETHEUSMETRICSPORT: "0",
        // Typha treats sync port 0 as the default, 5473, so pick a random port. Stay below the kernel's ephemeral ports
        // and the ports that the e2e tests use.
        TYPHA_SERVERPORT: String(randomInt(11_000, 20_000)),
        TYPHA_ADMINPORT: "0",
        TYPHA_LOGFILEPATH: "none",
        TYPHA_STATEDIR: "none",
        ...env(directory),
      },
    },
  );
  t.after(() => {
    child.kill("SIGKILL");
  });
  const lines: Line[] = [];
  const waiters = new Set<() => void>();
  createInterface(child.stdout).on("line", (line) => {
    lines.push(JSON.parse(line) as Line);
    for (const waiter of waiters) waiter();
  });
  const waitForLog = (message: string, fields: Line = {}): Promise<Line> =>
    new Promise((resolve) => {
      const check = (): void => {
        const line = lines.find((candidate) =>
          Object.entries({ msg: message, ...fields }).every(([name, value]) => candidate[name] === value),
        );
        if (line === undefined) return;
        waiters.delete(check);
        resolve(line);
      };
      waiters.add(check);
      check();
    });
  return {
    child,
    directory,
    waitForLog,
    port: async (server) => {
      const line = server === "sync" ? waitForLog("Listening for sync clients") : waitForLog("Listening", { server });
      return Number((await line)["port"]);
    },
  };
}

function fetchText(port: number, path: string): Promise<{ readonly code: number; readonly text: string }> {
  return new Promise((resolve, reject) => {
    get({ port, host: "127.0.0.1", path, agent: false }, (response) => {
      let text = "";
      response.on("data", (chunk) => (text += String(chunk)));
      response.on("end", () => resolve({ code: response.statusCode ?? 0, text }));
    }).on("error", reject);
  });
}

test("bulrush-typha drains its clients on SIGTERM and exits with 0", async (t) => {
  const daemon = startDaemon(t, "ShutdownTimeoutSecs = 0.2\n");
  const client = dial(await daemon.port("sync"), undefined, testHello("node-1"));
  await client.when((message) => message.type === "status" && message.status === "in-sync");
  // Typha is ready only when all four syncer types are in sync, and they sync independently.
  while ((await fetchText(await daemon.port("health"), "/readiness")).code !== 200) t.signal.throwIfAborted();
  assert.match((await fetchText(await daemon.port("metrics"), "/metrics")).text, /^typha_connections_accepted 1$/m);
  const exited = once(daemon.child, "exit");
  daemon.child.kill("SIGTERM");
  assert.equal((await client.next("goodbye")).code, "draining");
  assert.deepEqual(await exited, [0, null]);
});

test("bulrush-typha reports invalid settings in readiness and starts once they are fixed", async (t) => {
  const daemon = startDaemon(t, "ClientCN = typha-client\n");
  const problem = await daemon.waitForLog("Invalid settings; rereading them every second");
  assert.match(
    JSON.stringify(problem),
    /TLS needs all of its settings or none; missing: ServerKeyFile, ServerCertFile, CAFile/,
  );
  const healthPort = await daemon.port("health");
  const { code, text } = await fetchText(healthPort, "/readiness");
  assert.equal(code, 503);
  assert.match(text, /invalid settings: TLS needs all/);
  assert.equal((await fetchText(healthPort, "/liveness")).code, 200);
  writeFileSync(join(daemon.directory, "new.cfg"), "");
  renameSync(join(daemon.directory, "new.cfg"), join(daemon.directory, "typha.cfg"));
  await daemon.waitForLog("Listening for sync clients");
  const exited = once(daemon.child, "exit");
  daemon.child.kill("SIGTERM");
  assert.deepEqual(await exited, [0, null]);
});

test("bulrush-typha reloads its limits on SIGHUP, names what needs a restart, and survives an invalid file", async (t) => {
  const daemon = startDaemon(t, "MaxConnectionsLowerLimit = 9\nMaxConnectionsUpperLimit = 1\n");
  const reload = (file: string, message: string, fields?: Line): Promise<Line> => {
    writeFileSync(join(daemon.directory, "typha.cfg"), file);
    daemon.child.kill("SIGHUP");
    return daemon.waitForLog(message, fields);
  };
  const port = await daemon.port("sync");
  const connect = (name: string) => dial(port, undefined, testHello(name));
  // Impossible bounds at startup leave the defaults in effect.
  await daemon.waitForLog("Failed to load the limit settings; keeping the current values");
  await Promise.all(["a", "b"].map((name) => connect(name).next("welcome")));

  assert.partialDeepStrictEqual(
    await reload("MaxConnectionsUpperLimit = 3\nStaleAfterSecs = 7\n", "Reloaded the settings"),
    {
      changed: ["MaxConnectionsUpperLimit", "MaxConnectionsLowerLimit"],
      needRestart: ["StaleAfterSecs"],
    },
  );
  await connect("c").next("welcome");
  const path = join(daemon.directory, "typha.cfg");
  for (const [file, problem] of [
    [
      "MaxConnectionsUpperLimit = many\n",
      `MaxConnectionsUpperLimit in line 1 of ${path}: "many" is not a whole number`,
    ],
    [
      "MaxConnectionsLowerLimit = 9\nMaxConnectionsUpperLimit = 8\n",
      "The lower limit of 9 is above the upper limit of 8",
    ],
    ["ClientCN = x\n", "TLS needs all of its settings or none; missing: ServerKeyFile, ServerCertFile, CAFile"],
  ] as const) {
    await reload(file, "Failed to reload the settings", { problem });
    assert.match((await connect("d").next("reject")).reason, /limit of 3 connections/);
  }
});

test("bulrush-typha writes a heap snapshot with mode 0600 on SIGUSR1 and keeps running", async (t) => {
  const daemon = startDaemon(t, "", (directory) => ({
    TYPHA_DEBUGMEMORYPROFILEPATH: join(directory, "heap-<timestamp>.heapsnapshot"),
  }));
  await daemon.waitForLog("Listening for sync clients");
  daemon.child.kill("SIGUSR1");
  const { file } = await daemon.waitForLog("Wrote a heap profile");
  assert.match(String(file), /heap-\d{4}-\d\d-\d\d-\d\d:\d\d:\d\d\.heapsnapshot$/);
  assert.equal(statSync(String(file)).mode & 0o777, 0o600);
  assert.ok("snapshot" in (JSON.parse(readFileSync(String(file), "utf8")) as object));
  const client = dial(await daemon.port("sync"), undefined, testHello("node-1"));
  await client.when((message) => message.type === "status");
  const exited = once(daemon.child, "exit");
  daemon.child.kill("SIGTERM");
  await client.next("goodbye");
  assert.deepEqual(await exited, [0, null]);
});
