import { readFileSync, writeFileSync } from "node:fs";
import { hasCode } from "@bulrush/base";
import type { Sysctls } from "./kernel.ts";

/** Settings that the kernel shows as files. `pathOf` gives the file of a setting's name. */
function settingFiles(pathOf: (name: string) => string): Sysctls {
  return {
    read(name) {
      try {
        return readFileSync(pathOf(name), "latin1").trimEnd();
      } catch (error) {
        if (hasCode(error, "ENOENT")) return undefined;
        throw error;
      }
    },
    write(name, value) {
      // A plain open without O_CREAT: an interface that has just gone must not leave a file behind in a test's root.
      writeFileSync(pathOf(name), `${value}\n`, { flag: "r+" });
    },
  };
}

const PROC_SYS = "/proc/sys";

/** Kernel settings of the calling thread's network namespace. Only those below `net` are looked for in `root`. */
export function procSysctls(root: string = PROC_SYS): Sysctls {
  return settingFiles((name) => `${name.startsWith("net/") ? root : PROC_SYS}/${name}`);
}

/**
 * Settings of interfaces that are no hardware: "wg0/threaded" (Documentation/ABI/testing/sysfs-class-net of Linux). They
 * are those of the network namespace that `root` was mounted in. Below `root` only `devices/virtual/net` is used, so that
 * no more of the host need be mounted into a container.
 */
export function virtualDevices(root: string = "/sys"): Sysctls {
  return settingFiles((name) => `${root}/devices/virtual/net/${name}`);
}
