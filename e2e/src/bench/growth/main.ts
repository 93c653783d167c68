/**
 * Measures one shape at both sizes: `main.ts BUNDLE SHAPE PROGRAM...`. Must run as root in new network, mount and PID
 * namespaces. Prints a benchmark row for each program, whose `floor` is the CPU time at the usual size.
 */
import { execFileSync } from "node:child_process";
import { dirname, join } from "node:path";
import { must } from "@bulrush/base";
import { tempDirectory } from "@bulrush/testkit";
import { type BenchRow, digits } from "@bulrush/testkit/bench";
import { execa } from "execa";
import { NetNamespace } from "../../harness/lab/namespace.ts";
import { mountTmpfs } from "../../harness/lab/posix.ts";
import { cpuMsOf } from "../processes/stack.ts";
import { COMMANDS, type MeasuredCommand } from "./commands.ts";
import { datastoreEnv, type Place, startAgent, startTypha } from "./daemons.ts";
import { writeInput } from "./input.ts";
import { SHAPES } from "./shapes.ts";

/** The large size over the usual one, and so the ratio of CPU times above which a program grows faster than its input. */
const FACTOR = 10;
/** A command that runs longer is stopped, and its row says so. */
const TIMEOUT_MS = 120_000;

const [bundle = "", shapeName = "", ...programs] = process.argv.slice(2);
const shape = must(SHAPES[shapeName], "a shape");

interface Measurement {
  readonly cpuMs: number;
  /** Set if the program did not finish its work, so that `cpuMs` is only a lower bound. */
  readonly outcome?: "was stopped" | "failed";
}

async function runCtl(args: string[], { input, namespace }: Place, hasFinding = false): Promise<Measurement> {
  const path = `${dirname(process.execPath)}:${process.env["PATH"]}`;
  const env = { PATH: path, HOME: input.directory, ...datastoreEnv(input) };
  const options = { env, extendEnv: false, stdout: "ignore", reject: false, timeout: TIMEOUT_MS } as const;
  const beforeMs = cpuMsOf(process.pid);
  const child = namespace.run(() => execa(join(bundle, "bin/bulrushctl"), args, options));
  const { exitCode, stderr, timedOut } = await child;
  const cpuMs = cpuMsOf(process.pid) - beforeMs;
  if (timedOut) return { cpuMs, outcome: "was stopped" };
  if (exitCode === 0 || (hasFinding && exitCode === 1)) return { cpuMs };
  process.stderr.write(`bulrushctl ${args.join(" ")} exited with ${exitCode}: ${stderr.slice(-2000)}\n`);
  process.exitCode = 1;
  return { cpuMs, outcome: "failed" };
}

async function measureCommand({ args, before, hasFinding }: MeasuredCommand, place: Place): Promise<Measurement> {
  if (before !== undefined) await runCtl(before(place.input), place);
  return runCtl(args(place.input), place, hasFinding);
}

async function measureAll(size: number): Promise<Map<string, Measurement>> {
  const namespace = NetNamespace.create(`growth-${size}`);
  const place = { input: writeInput(tempDirectory(), shape, size), bundle, namespace };
  const results = new Map<string, Measurement>();
  const commands = Object.entries(COMMANDS).filter(([name]) => programs.includes(name));
  const { online = [], offline = [] } = Object.groupBy(commands, ([, { needsDaemons }]) =>
    needsDaemons ? "online" : "offline",
  );
  const needsAgent = online.length > 0 || programs.includes("agent");
  if (needsAgent || programs.includes("typha")) {
    namespace.run(() => execFileSync("ip", ["link", "set", "lo", "up"]));
    const typha = await startTypha(place);
    results.set("typha", { cpuMs: cpuMsOf(typha.pid) });
    const agent = needsAgent ? await startAgent(place) : undefined;
    if (agent !== undefined) results.set("agent", { cpuMs: cpuMsOf(agent.pid) });
    for (const [name, command] of online) results.set(name, await measureCommand(command, place));
    await agent?.stop("SIGKILL");
    await typha.stop("SIGKILL");
  }
  for (const [name, command] of offline) results.set(name, await measureCommand(command, place));
  namespace.close();
  return results;
}

// Network namespaces are mounted there.
mountTmpfs("/run");
const usual = await measureAll(shape.usual);
const large = await measureAll(FACTOR * shape.usual);
for (const program of programs) {
  const { cpuMs: floor, outcome: usualOutcome } = must(usual.get(program), program);
  const { cpuMs, outcome = usualOutcome } = must(large.get(program), program);
  const row: BenchRow = {
    bench: "growth",
    case: { shape: shapeName, usual: shape.usual, size: FACTOR * shape.usual, program },
    metric: outcome === undefined ? "CPU time" : `CPU time until it ${outcome}`,
    value: cpuMs,
    unit: "ms",
    floor,
    ratio: digits(cpuMs / floor),
    limit: FACTOR,
  };
  process.stdout.write(`${JSON.stringify(row)}\n`);
}
