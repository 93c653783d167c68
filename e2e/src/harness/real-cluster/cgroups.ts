/**
 * Control groups for the cluster, on cgroup v1 (including hybrid and co-mounted controllers) and v2. See cgroups(7).
 */
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join, relative } from "node:path";

const MOUNT_POINT = "/sys/fs/cgroup";
/** The controllers that the kubelet requires on cgroup v2. */
const V2_CONTROLLERS = "+cpu +cpuset +memory +pids";

/** A cgroup in one hierarchy. */
export interface Hierarchy {
  readonly directory: string;
  /** The controller list as in /proc/PID/cgroup: `cpu,cpuacct` or `name=systemd` on v1, empty on v2. */
  readonly controllers: string;
}

/**
 * Chooses the parent of the cluster's cgroups from the contents of /proc/self/mountinfo and /proc/self/cgroup. On v1 it
 * is the caller's cgroup, whose limits then apply. On v2 it is the root, because any other cgroup that has processes
 * cannot pass controllers to its children.
 */
export function findHierarchies(mountinfo: string, membership: string): Hierarchy[] {
  const mounts = [...mountinfo.matchAll(/^\S+ \S+ \S+ (\S+) (\S+) .* - (cgroup2?) \S+ (\S+)$/gm)].map(
    ([, root = "", path = "", type, options = ""]) => ({ root, path, type, options: options.split(",") }),
  );
  if (mounts.some(({ type, path }) => type === "cgroup2" && path === MOUNT_POINT))
    return [{ directory: MOUNT_POINT, controllers: "" }];
  return [...membership.matchAll(/^\d+:([^:\n]+):(.*)$/gm)].flatMap(([, controllers = "", path = ""]) => {
    const mount = mounts.find(({ options }) => controllers.split(",").every((name) => options.includes(name)));
    return mount === undefined ? [] : [{ directory: join(mount.path, relative(mount.root, path)), controllers }];
  });
}

/** Applies {@link findHierarchies} to this process. */
export function ownHierarchies(): Hierarchy[] {
  return findHierarchies(readFileSync("/proc/self/mountinfo", "utf8"), readFileSync("/proc/self/cgroup", "utf8"));
}

/** A cgroup that is managed as one unit, although cgroup v1 gives it a directory in each controller hierarchy. */
export class Cgroup {
  readonly #hierarchies: readonly Hierarchy[];

  constructor(hierarchies: readonly Hierarchy[]) {
    this.#hierarchies = hierarchies;
  }

  /** Returns the cgroup below which this process creates clusters. */
  static parent(): Cgroup {
    const found = ownHierarchies();
    if (found.length === 0) throw new Error(`Cannot start a cluster: no cgroups are mounted at ${MOUNT_POINT}`);
    return new Cgroup(found);
  }

  get directories(): string[] {
    return this.#hierarchies.map(({ directory }) => directory);
  }

  /** Returns a handle for a child cgroup without creating it. */
  child(name: string): Cgroup {
    return new Cgroup(this.#hierarchies.map((parent) => ({ ...parent, directory: join(parent.directory, name) })));
  }

  create(): this {
    for (const { directory, controllers } of this.#hierarchies) {
      mkdirSync(directory);
      // On cgroup v1, a new cpuset accepts no processes until it has CPUs and memory nodes, so copy the parent's.
      if (controllers.split(",").includes("cpuset"))
        for (const file of ["cpuset.cpus", "cpuset.mems"])
          writeFileSync(join(directory, file), readFileSync(join(directory, "..", file)));
    }
    return this;
  }

  /**
   * On cgroup v2, enables the resource controllers for child cgroups. This cgroup must have no processes of its own.
   */
  delegate(): void {
    try {
      this.#write("cgroup.subtree_control", V2_CONTROLLERS);
    } catch (cause) {
      throw new Error(
        `Cannot enable ${V2_CONTROLLERS} in ${this.directories.join()}: ${(cause as Error).message}. ` +
          "In a container, run privileged and in the host's cgroup namespace.",
        { cause },
      );
    }
  }

  /**
   * Sets the cgroup's CPU weight to that of `processes` ordinary processes. A new cgroup weighs as much as one process.
   */
  setCpuWeight(processes: number): void {
    this.#write("cpu.shares", 1024 * processes);
    this.#write("cpu.weight", 100 * processes);
  }

  addProcess(pid: number): void {
    this.#write("cgroup.procs", pid);
  }

  /** Returns shell commands that mount the same cgroup hierarchies inside a cgroup namespace. */
  mountScript(): string {
    if (this.#hierarchies[0]?.controllers === "") return `mount -t cgroup2 cgroup2 ${MOUNT_POINT}`;
    const mounts = this.#hierarchies.flatMap(({ controllers }) => {
      const name = controllers.replace("name=", "");
      const aliases = name.includes(",") ? name.split(",") : [];
      return [
        `mount --mkdir -t cgroup -o ${controllers.replace(/^name=/, "none,name=")} cgroup ${MOUNT_POINT}/${name}`,
        ...aliases.map((alias) => `ln -s ${name} ${MOUNT_POINT}/${alias}`),
      ];
    });
    return [`mount -t tmpfs tmpfs ${MOUNT_POINT}`, ...mounts].join("\n");
  }

  /** Writes a value to a cgroup control file, in every cgroup hierarchy that has the file. */
  #write(file: string, value: string | number): void {
    for (const directory of this.directories)
      if (existsSync(join(directory, file))) writeFileSync(join(directory, file), String(value));
  }
}
