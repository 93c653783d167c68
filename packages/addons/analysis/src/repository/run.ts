/** Runs the programs that render a repository. They read files that anyone may have written, so they get no credentials. */
import { spawn } from "node:child_process";
import { copyFileSync, mkdirSync, mkdtempSync, realpathSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, dirname, isAbsolute, join } from "node:path";
import { hasCode, messageOf, readAtMost } from "@bulrush/base";

export type Environment = Readonly<Record<string, string | undefined>>;
/** A program's standard output, or its error message. */
export type ProgramOutcome = { readonly output: string } | { readonly error: string };
/** The files of a directory by relative path: the absolute path of a file to copy, or a text. */
export type Files = ReadonlyMap<string, string | { readonly text: string }>;

/** A renderer that runs for longer is stopped, and the rendering fails. */
const TIMEOUT_MS = 120_000;
/** A renderer that writes more to its standard output is stopped, and the rendering fails. */
const MAX_OUTPUT_BYTES = 128 * 1024 * 1024;
/** Characters of a renderer's error message. Only the end of a longer message is kept. */
const MAX_ERROR_LENGTH = 1_000;
const SIGNALS = ["SIGINT", "SIGTERM", "SIGHUP"] as const;
/**
 * Stops a download that was not foreseen. Kustomize passes the `ref` of a remote base to `git fetch` unchecked, so
 * `?ref=--upload-pack=COMMAND` would even run a command that the repository under review chooses.
 */
export const OFFLINE: Environment = {
  GIT_ALLOW_PROTOCOL: "none",
  HTTP_PROXY: "127.0.0.1:0",
  HTTPS_PROXY: "127.0.0.1:0",
};

/** Calls `work` with a temporary directory that has only the given files, and no links. */
export async function withFiles<T>(files: Files, work: (directory: string) => Promise<T>): Promise<T> {
  const directory = realpathSync(mkdtempSync(join(tmpdir(), "bulrush-render-")));
  try {
    for (const parent of new Set(files.keys().map(dirname))) mkdirSync(join(directory, parent), { recursive: true });
    for (const [path, source] of files) {
      const file = join(directory, path);
      if (typeof source === "string") copyFileSync(source, file);
      else writeFileSync(file, source.text);
    }
    return await work(directory);
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}

/**
 * Runs a program for at most two minutes. Returns undefined if it is not installed.
 *
 * @param env Supplies only PATH and the locale. HOME is empty, so no plugin, kubeconfig or registry login is found.
 * @param added Further variables.
 */
export function run(
  [program = "", ...argv]: readonly string[],
  cwd: string,
  env: Environment,
  added: Environment,
): Promise<ProgramOutcome | undefined> {
  // A relative entry would find a program in the repository, and so would an empty PATH.
  const PATH = (env["PATH"] ?? "").split(delimiter).filter(isAbsolute).join(delimiter) || "/nonexistent";
  return withFiles(new Map(), async (HOME) => {
    const own = { PATH, HOME, TMPDIR: HOME, XDG_CONFIG_HOME: HOME, XDG_CACHE_HOME: HOME, XDG_DATA_HOME: HOME };
    const child = spawn(program, argv, {
      cwd,
      env: { LANG: env["LANG"], LC_ALL: env["LC_ALL"], ...own, ...added },
      stdio: ["ignore", "pipe", "pipe"],
      // Its own process group, so that a timeout also ends the programs that it started.
      detached: true,
    });
    let stderr = "";
    let stopped = "";
    const stop = (reason: string): void => {
      stopped ||= reason;
      for (const stream of [child.stdout, child.stderr]) stream.destroy();
      try {
        if (child.pid !== undefined) process.kill(-child.pid, "SIGKILL");
      } catch {
        // The group has already ended.
      }
    };
    // A signal to this process does not reach that group. The last listener restores the signal's default effect.
    const interrupt = (signal: NodeJS.Signals): void => {
      stop(signal);
      // Remove the listener only after the group was killed. A second signal could otherwise end this process first.
      process.off(signal, interrupt);
      if (process.listenerCount(signal) === 0) process.kill(process.pid, signal);
    };
    for (const signal of SIGNALS) process.on(signal, interrupt);
    const timer = setTimeout(stop, TIMEOUT_MS, `no result after ${TIMEOUT_MS / 1000} s`);
    child.stderr.on("data", (chunk: Buffer) => {
      stderr += chunk.toString();
      stderr = stderr.slice(-4 * MAX_ERROR_LENGTH);
    });
    const ended = new Promise<unknown>((resolve) => void child.on("error", resolve).on("close", resolve));
    const bytes = await readAtMost(child.stdout, MAX_OUTPUT_BYTES).catch(() => undefined);
    if (bytes === undefined) stop(`more than ${MAX_OUTPUT_BYTES} bytes of output`);
    const status = await ended;
    clearTimeout(timer);
    for (const signal of SIGNALS) process.off(signal, interrupt);
    if (hasCode(status, "ENOENT")) return undefined;
    if (status === 0 && stopped === "") return { output: new TextDecoder().decode(bytes) };
    return { error: stopped || errorMessageIn(stderr) || `exit status ${messageOf(status)}` };
  });
}

/** Returns the end of a renderer's standard error as one line, without log prefixes and temporary directories. */
function errorMessageIn(stderr: string): string {
  // Lines that start with "#" are deprecation warnings. Some builds of kubectl add a klog header.
  const message = stderr.replace(/^#.*$|^error: |^Use --debug.*|^[EIW]\d{4} .*?\] (?:"command failed" err=)?/gim, "");
  const line = message.replace(/\S*\/bulrush-render-\w+|\s+/g, " ");
  return line.trim().slice(-MAX_ERROR_LENGTH);
}
