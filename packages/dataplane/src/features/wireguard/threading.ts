import { messageOf } from "@bulrush/base";
import type { Sysctls } from "../../kernel/kernel.ts";

/** The action needed to bring a device's threaded NAPI setting to its desired value. */
export type ThreadingPlan =
  | { readonly kind: "in-sync" }
  | { readonly kind: "write"; readonly path: string; readonly value: "0" | "1" }
  | { readonly kind: "unavailable"; readonly reason: string };

const IN_SYNC: ThreadingPlan = { kind: "in-sync" };

/**
 * Plans a change to threaded NAPI, which processes a device's packets in dedicated kernel threads (Linux
 * Documentation/networking/napi.rst). A WireGuard device without peers rejects the setting with EOPNOTSUPP. Peers that
 * are added later inherit it.
 *
 * @param settings The sysfs attributes of virtual network devices, if available.
 */
export function planThreading(
  device: string,
  isEnabled: boolean,
  hasPeers: boolean,
  settings: Sysctls | undefined,
): ThreadingPlan {
  if (!hasPeers) return IN_SYNC;
  const path = `${device}/threaded`;
  const value = isEnabled ? "1" : "0";
  let current: string | undefined;
  try {
    current = settings?.read(path);
  } catch (error) {
    return { kind: "unavailable", reason: messageOf(error) };
  }
  if (current === undefined)
    return isEnabled ? { kind: "unavailable", reason: "threaded NAPI requires Linux 5.12 or later" } : IN_SYNC;
  return current === value ? IN_SYNC : { kind: "write", path, value };
}
