/** Runs the commands of the user guides on a real cluster, to verify that they work as documented. */
import assert from "node:assert/strict";
import { waitFor } from "@bulrush/testkit";
import { progress } from "@bulrush/testkit/tools/cache";
import { execa } from "execa";
import type { Cluster } from "./cluster.ts";
import { CLUSTER_WAIT } from "./deadline.ts";
import { REGISTRY } from "./images.ts";
import { quote, type Sandbox } from "./sandbox.ts";
import { REPOSITORY } from "../paths.ts";
import { expectOutput, readStep } from "../shell-blocks.ts";

export interface GuideOptions {
  /** Appended to each block. */
  readonly flags?: string;
  /** The value of $NODE. */
  readonly node?: string;
  /** Other variables that the guide tells the reader to set. */
  readonly variables?: Readonly<Record<string, string>>;
  /** Default: the repository's root. */
  readonly directory?: string;
  /** The machine that runs the commands. Default: the control plane. */
  readonly host?: Sandbox;
}

/** Shell commands that put this clone's bulrushctl on the PATH. Without the cache, every start strips its types again. */
export const USE_CTL: string = `export PATH=${quote(REPOSITORY)}/node_modules/.bin:$PATH NODE_COMPILE_CACHE=${quote(REPOSITORY)}/node_modules/.cache/node`;

function prelude({ node, variables, directory = REPOSITORY }: GuideOptions): string {
  const all = Object.entries({
    CHART: "deploy/helm/bulrush",
    REGISTRY,
    ...(node !== undefined && { NODE: node }),
    ...variables,
  });
  return `exec 2>&1; cd ${quote(directory)}; ${USE_CTL}
    export ${all.map(([name, value]) => `${name}=${quote(value)}`).join(" ")}`;
}

/**
 * Runs the blocks marked `<!-- test: STEP -->`, each in a new shell, and checks that they print the documented output.
 * Returns their standard output and standard error. Rejects with execa's error if a command fails.
 */
export async function followGuide(cluster: Cluster, step: string, options: GuideOptions = {}): Promise<string> {
  const { flags = "", node = "", host = cluster.controlPlane } = options;
  progress(`Guide: ${step} ${flags}${node}`);
  const outputs: string[] = [];
  for (const block of readStep(step)) {
    // Unlike a released chart, the one in the repository names no registry.
    const images = block.script.startsWith('helm install bulrush "$CHART"') ? `--set image.repository=${REGISTRY}` : "";
    // A trailing space would hide the end of a here-document.
    const actual = await host.shell(`${prelude(options)}\n${block.script} ${images} ${flags}`.trimEnd());
    expectOutput(block, actual);
    outputs.push(actual);
  }
  return outputs.join("\n");
}

/**
 * Starts a step whose one block runs until it is interrupted. Calls `check` with the output so far until it passes, and
 * then presses Ctrl-C.
 */
export async function watchGuide(
  cluster: Cluster,
  step: string,
  check: (output: string) => Promise<void>,
  options: GuideOptions = {},
): Promise<void> {
  progress(`Guide: ${step}`);
  const [block, ...others] = readStep(step);
  assert(block !== undefined && others.length === 0, `Step ${step} must have one block`);
  const { enter, directory } = options.host ?? cluster.controlPlane;
  const command = ["bash", "--norc", "-euc", `${prelude(options)}\n${block.script}`];
  const shell = execa(enter, command, { cwd: directory, detached: true, stdin: "ignore", reject: false });
  let [output, isRunning] = ["", true];
  shell.stdout.on("data", (chunk) => (output += String(chunk)));
  const exited = shell.then(() => (isRunning = false));
  const expectRunning = (): void => assert(isRunning, `${block.location} exited:\n${output}`);
  try {
    await waitFor(`the output of ${block.location}`, () => check(output), { ...CLUSTER_WAIT, onRetry: expectRunning });
    expectOutput(block, output);
  } finally {
    // Like a terminal, signal the whole process group.
    if (isRunning && shell.pid !== undefined) process.kill(-shell.pid, "SIGINT");
  }
  await waitFor(`${block.location} to end on Ctrl-C`, () => !isRunning, CLUSTER_WAIT);
  await exited;
}
