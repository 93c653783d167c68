import { spawnSync } from "node:child_process";
import type { Timing } from "./timing.ts";

/** Runs a shell command and returns its wall-clock and CPU time. Throws if the command fails. */
export function runTool(command: string): Timing {
  const { status, stderr } = spawnSync("bash", ["--norc", "-c", `TIMEFORMAT='%R %U %S'; time ${command}`], {
    encoding: "utf8",
    maxBuffer: 64 * 2 ** 20,
  });
  const line = stderr.trimEnd().split("\n").at(-1) ?? "";
  const [real, user, system] = line.split(" ").map(Number);
  if (status !== 0 || real === undefined || user === undefined || system === undefined)
    throw new Error(`${command} failed: ${stderr.slice(-500)}`);
  return { wallMs: real * 1000, cpuMs: (user + system) * 1000 };
}
