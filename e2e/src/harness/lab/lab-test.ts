import { kernelTests } from "@bulrush/testkit";
import { PID_NAMESPACE, prepareLab } from "./enter.ts";

/**
 * Registers tests like {@link kernelTests}, and also gives them a private /run and their own PID namespace.
 * `mountProc` mounts that namespace's /proc, which CNI plugins need.
 */
export function labTests(
  file: string,
  define: () => void,
  { keepRoot = false, mountProc = false }: { readonly keepRoot?: boolean; readonly mountProc?: boolean } = {},
): void {
  const defineInLab = (): void => {
    // As PID 1 of its PID namespace, this process would ignore SIGTERM and SIGINT without explicit handlers.
    for (const signal of ["SIGTERM", "SIGINT"]) process.on(signal, () => process.exit(1));
    prepareLab();
    define();
  };
  kernelTests(file, defineInLab, { keepRoot, unshare: [...PID_NAMESPACE, ...(mountProc ? ["--mount-proc"] : [])] });
}
