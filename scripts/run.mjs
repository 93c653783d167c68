#!/usr/bin/env node
// run.mjs [--debian] [--e2e] [--vm] [--demo] SCRIPT ARGS...: runs the setup, then SCRIPT with the Node in node_modules,
// because the system's Node may be too old. See setup() for the flags.
import { spawn } from "node:child_process";
import { join } from "node:path";
import { ROOT, setup, SYSTEM_PATH } from "./setup.mjs";

const args = process.argv.slice(2);
const flags = args.splice(
  0,
  args.findIndex((arg) => !arg.startsWith("--")),
);
setup({
  debian: flags.includes("--debian"),
  e2e: flags.includes("--e2e"),
  vm: flags.includes("--vm"),
  demo: flags.includes("--demo"),
});

const bin = join(ROOT, "node_modules", ".bin");
const child = spawn(join(bin, "node"), ["--conditions=bulrush-source", join(ROOT, args[0]), ...args.slice(1)], {
  stdio: "inherit",
  env: {
    // Without the cache, every process strips the types from every module again.
    NODE_COMPILE_CACHE: join(ROOT, "node_modules", ".cache", "node"),
    ...process.env,
    PATH: `${bin}:${SYSTEM_PATH}`,
  },
});
for (const signal of ["SIGTERM", "SIGHUP"]) process.on(signal, () => child.kill(signal));
process.on("SIGINT", () => {}); // The terminal also sends SIGINT to the child, so wait for the child to exit.
child.on("exit", (code, signal) => {
  process.exit(code ?? (signal === "SIGINT" ? 130 : 1));
});
