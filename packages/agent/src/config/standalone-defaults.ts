import { globSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { readOrEmpty } from "@bulrush/base/files";
import { type FelixConfig, isStandalone, STANDALONE_FAILSAFE_PORTS } from "@bulrush/config";
import { datastoreOf } from "../source/datastore-writer.ts";

const SSHD_CONFIG = "/etc/ssh/sshd_config";
/** Number of sshd configuration files that are read. Further included files are ignored. */
const MAX_SSHD_FILES = 100;

/** Returns the defaults that differ on a standalone host, by setting name. Returns none for any other host. */
export function standaloneDefaults(
  local: FelixConfig,
  env: Readonly<Record<string, string | undefined>>,
): Record<string, string> {
  try {
    if (!isStandalone({ ...local, DatastoreType: datastoreOf(local, env).type })) return {};
  } catch {
    // The agent reports an invalid datastore configuration when it chooses its source.
    return {};
  }
  const inbound = new Set([
    ...STANDALONE_FAILSAFE_PORTS.inbound.split(","),
    ...sshPorts().map((port) => `tcp:${port}`),
  ]);
  return {
    DatastoreType: "file",
    FailsafeInboundHostPorts: [...inbound].join(),
    FailsafeOutboundHostPorts: STANDALONE_FAILSAFE_PORTS.outbound,
  };
}

/** Returns the ports of the Port and ListenAddress lines in an sshd_config(5) file and the files that it includes. */
export function sshPorts(configFile: string = SSHD_CONFIG): number[] {
  const ports: number[] = [];
  // The iterator also visits the files that are added while it runs.
  const files = new Set([configFile]);
  for (const file of files.values().take(MAX_SSHD_FILES))
    for (const line of readOrEmpty(file).split("\n")) {
      const [keyword = "", ...values] = line
        .replaceAll(/#.*|"/g, "")
        .trim()
        .split(/[\s=]+/);
      const name = keyword.toLowerCase();
      if (name === "port") ports.push(Number(values[0]));
      else if (name === "listenaddress") ports.push(Number(/^(?:\[.*\]|[^:]*):(\d+)$/.exec(values[0] ?? "")?.[1]));
      else if (name === "include")
        for (const included of globSync(values.map((pattern) => resolve(dirname(configFile), pattern))))
          files.add(included);
    }
  return ports.filter((port) => Number.isInteger(port) && port > 0 && port <= 65_535);
}
