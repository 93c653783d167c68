import { randomUUID } from "node:crypto";
import { accessSync, constants, mkdirSync, readFileSync, rmdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { messageOf } from "@bulrush/base";
import type { Program } from "./program.ts";
import { Cgroup, type Hierarchy, ownHierarchies } from "./real-cluster/cgroups.ts";

/** The kernel's default period, which the kubelet also uses. */
const PERIOD_MICROSECONDS = 100_000;

function cpuHierarchy(): Hierarchy {
  const found = ownHierarchies().find(
    ({ controllers }) => controllers === "" || controllers.split(",").includes("cpu"),
  );
  if (found === undefined) throw new Error("the CPU controller is not mounted");
  return found;
}

/** Returns the reason why this process cannot create a {@link CpuQuota}, or false if it can. */
export function skipWithoutCpuQuota(): string | false {
  try {
    accessSync(cpuHierarchy().directory, constants.W_OK);
    return false;
  } catch (error) {
    return `A CPU quota needs root and writable cgroups: ${messageOf(error)}`;
  }
}

/**
 * A cgroup, of v1 or v2, that limits the CPU time of its processes. A quota equal to a container's request is what the
 * container gets on a node whose CPUs are fully requested and busy. There is no limit until {@link set} is called.
 */
export class CpuQuota implements Disposable {
  readonly #parent = cpuHierarchy();
  readonly #isV2 = this.#parent.controllers === "";
  readonly #directory = join(this.#parent.directory, `bulrush-quota-${randomUUID()}`);
  readonly #cgroup = new Cgroup([{ ...this.#parent, directory: this.#directory }]);

  constructor() {
    if (this.#isV2) writeFileSync(join(this.#parent.directory, "cgroup.subtree_control"), "+cpu");
    mkdirSync(this.#directory);
    // A request is also a guarantee, so other processes must not take a part of the quota.
    this.#cgroup.setCpuWeight(10);
  }

  /** Sets the quota in thousandths of a core. `Infinity` removes it. */
  set(millicores: number): void {
    const microseconds = (millicores * PERIOD_MICROSECONDS) / 1000;
    const [file, unlimited] = this.#isV2 ? ["cpu.max", "max"] : ["cpu.cfs_quota_us", "-1"];
    writeFileSync(join(this.#directory, file), Number.isFinite(microseconds) ? String(microseconds) : unlimited);
  }

  add(program: Program): void {
    // The move can take tens of milliseconds, in which a starting process would run without the quota.
    program.child.kill("SIGSTOP");
    this.#cgroup.addProcess(program.pid);
    program.child.kill("SIGCONT");
  }

  /** Removes the cgroup. Its processes continue without a quota. */
  [Symbol.dispose](): void {
    const pids = readFileSync(join(this.#directory, "cgroup.procs"), "utf8").match(/\d+/g) ?? [];
    const parent = new Cgroup([this.#parent]);
    for (const pid of pids) parent.addProcess(Number(pid));
    rmdirSync(this.#directory);
  }
}
