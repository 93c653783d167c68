import assert from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { after, test } from "node:test";
import { tempDirectory } from "@bulrush/testkit";

const BIN = join(import.meta.dirname, "../bin/bulrush-agent.ts");
const directory = tempDirectory();

type Line = Readonly<Record<string, unknown>>;

class Daemon {
  readonly #child: ChildProcess;
  readonly #lines: Line[] = [];
  #onLine: () => void = () => {};
  readonly exit: Promise<number | null>;

  constructor(env: Record<string, string>, argv: readonly string[] = []) {
    this.#child = spawn(process.execPath, ["--conditions=bulrush-source", BIN, ...argv], {
      env: {
        PATH: process.env["PATH"],
        NODE_COMPILE_CACHE: process.env["NODE_COMPILE_CACHE"],
        FELIX_LOGFILEPATH: "none",
        FELIX_STATEDIR: "none",
        FELIX_ADMINSOCKETPATH: "none",
        ...env,
      },
      stdio: ["ignore", "pipe", "inherit"],
    });
    // A failed test must not leave the process running.
    after(() => this.kill("SIGKILL"));
    this.exit = new Promise((resolve) => this.#child.on("close", resolve));
    if (this.#child.stdout !== null)
      createInterface(this.#child.stdout).on("line", (text) => {
        this.#lines.push(JSON.parse(text) as Line);
        this.#onLine();
      });
  }

  /** Waits for the first log line with the given message and returns it. */
  async line(message: string): Promise<Line> {
    for (;;) {
      const found = this.#lines.find(({ msg }) => msg === message);
      if (found !== undefined) return found;
      await new Promise<void>((resolve) => {
        this.#onLine = resolve;
      });
    }
  }

  kill(signal: NodeJS.Signals): void {
    this.#child.kill(signal);
  }
}

async function get(port: unknown, path: string): Promise<[number, string]> {
  const response = await fetch(`http://127.0.0.1:${String(port)}${path}`);
  return [response.status, await response.text()];
}

test("stays live but unready while Typha is unreachable, and exits with 0 on SIGTERM", {
  timeout: 300_000,
}, async () => {
  const daemon = new Daemon({
    FELIX_HEALTHENABLED: "true",
    FELIX_HEALTHHOST: "127.0.0.1",
    FELIX_HEALTHPORT: "0",
    FELIX_TYPHAADDR: "127.0.0.1:1",
    FELIX_FELIXHOSTNAME: "h",
    FELIX_HEALTH_PROT: "1",
  });
  const { port } = await daemon.line("Listening");
  await daemon.line("Failed to connect to sync server");
  const [live] = await get(port, "/liveness");
  const [ready, table] = await get(port, "/readiness");
  assert.deepEqual([live, ready], [200, 503]);
  assert.match(table, /CalculationGraph .* NOT READY +waiting for the datastore to be in sync/);
  const warning = await daemon.line("Ignoring setting");
  assert.match(String(warning["message"]), /FELIX_HEALTH_PROT: unknown setting, ignored; did you mean HealthPort\?/);
  daemon.kill("SIGTERM");
  assert.equal(await daemon.exit, 0);
});

test("reports invalid settings in readiness and starts once they are corrected", {
  timeout: 300_000,
}, async () => {
  const configFile = join(directory, "felix.cfg");
  const settings = "HealthEnabled = true\nHealthHost = 127.0.0.1\nHealthPort = 0\nTyphaAddr = 127.0.0.1:1\n";
  writeFileSync(configFile, `${settings}TyphaCN = typha\n`);
  const daemon = new Daemon({}, ["--config-file", configFile]);
  const { port } = await daemon.line("Listening");
  await daemon.line("Invalid settings; rereading them every second");
  const [status, table] = await get(port, "/readiness");
  assert.equal(status, 503);
  assert.match(table, /FelixStartup .* NOT READY +invalid settings: TLS needs all of its settings/);
  daemon.kill("SIGUSR1");
  await daemon.line("Ignoring SIGUSR1: the agent does not support heap profiles");
  writeFileSync(configFile, settings);
  await daemon.line("Starting");
  writeFileSync(configFile, `${settings}LogSeverityScreen = DEBUG\n`);
  daemon.kill("SIGHUP");
  const { needRestart } = await daemon.line("Ignoring SIGHUP: the agent reads its settings file only at startup");
  assert.deepEqual(needRestart, ["LogSeverityScreen"]);
  daemon.kill("SIGINT");
  assert.equal(await daemon.exit, 0);
});

test("exits with 2 on an invalid command line", { timeout: 300_000 }, async () => {
  assert.equal(await new Daemon({}, ["--nonsense"]).exit, 2);
});
