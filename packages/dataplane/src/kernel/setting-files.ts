import { writeFileSync } from "node:fs";
import { readIfExists } from "@bulrush/base/files";
import type { Sysctls } from "./kernel.ts";

/** Returns an accessor for kernel parameters that are exposed as files. `pathOf` maps a parameter name to its file. */
function settingFiles(pathOf: (name: string) => string): Sysctls {
  return {
    read: (name) => readIfExists(pathOf(name))?.trimEnd(),
    write(name, value) {
      // Open without O_CREAT, so that a write for a deleted interface fails even in a test's ordinary directory.
      writeFileSync(pathOf(name), `${value}\n`, { flag: "r+" });
    },
  };
}

const PROC_SYS = "/proc/sys";

/** Returns the sysctls of the calling thread's network namespace. `root` replaces /proc/sys only for `net/` paths. */
export function procSysctls(root: string = PROC_SYS): Sysctls {
  return settingFiles((name) => `${name.startsWith("net/") ? root : PROC_SYS}/${name}`);
}

/**
 * Returns the sysfs attributes of virtual network devices, such as "wg0/threaded" (see Linux's
 * Documentation/ABI/testing/sysfs-class-net). They belong to the network namespace in which `root` was mounted. Only
 * `devices/virtual/net` is used, so a container needs no other part of the host's /sys.
 */
export function virtualDevices(root: string = "/sys"): Sysctls {
  return settingFiles((name) => `${root}/devices/virtual/net/${name}`);
}
