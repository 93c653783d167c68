import type { DriftItem } from "../../api/drift-report.ts";
import type { Sysctls } from "../../kernel/kernel.ts";

/** Returns a drift item for each sysctl that differs from its desired value. Ignores sysctls that do not exist. */
export function sysctlDrift(
  sysctls: Sysctls,
  settings: readonly { readonly path: string; readonly value: string }[],
): DriftItem[] {
  return settings.flatMap(({ path, value }): DriftItem[] => {
    const current = sysctls.read(path);
    if (current === undefined || current === value) return [];
    return [{ kind: "sysctl", name: path, state: "changed", detail: `${current} instead of ${value}` }];
  });
}
