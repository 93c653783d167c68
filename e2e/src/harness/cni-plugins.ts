import { cpSync, existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { cached } from "@bulrush/testkit/tools/cache";
import { goEnvironment } from "@bulrush/testkit/tools/programs";
import { execa } from "execa";
import { goVersion } from "./kube/binaries.ts";
import { REPOSITORY } from "./paths.ts";

const GATE_SOURCE = join(REPOSITORY, "packages/agent/gate");
export const DEBIAN_PLUGINS = "/usr/lib/cni";

/** Returns the `skip` option for a test that calls {@link buildCniPlugins}. With CI=true it always returns false. */
export function skipWithoutCniPlugins(): string | false {
  if (process.env["CI"] === "true") return false;
  if (goVersion() === undefined) return "Go is not installed";
  return !existsSync(DEBIAN_PLUGINS) && "containernetworking-plugins is not installed";
}

/**
 * Returns a cached directory for `CNIPluginSourceDir`, with the gate and Debian's standard plugins. The first call
 * downloads Go modules, so make it before entering a network namespace.
 */
export function buildCniPlugins(): Promise<string> {
  const sources = readdirSync(GATE_SOURCE).map((name) => readFileSync(join(GATE_SOURCE, name)));
  return cached("cni-plugins", sources, async (directory) => {
    for (const name of ["ptp", "host-local", "portmap", "loopback"])
      cpSync(join(DEBIAN_PLUGINS, name), join(directory, name));
    const options = { cwd: GATE_SOURCE, env: goEnvironment(), timeout: 600_000 };
    await execa(options)`go build -trimpath -o ${directory}/bulrush-gate .`;
  });
}
