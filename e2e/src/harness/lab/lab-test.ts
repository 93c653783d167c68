import { kernelTests } from "@bulrush/testkit";
import { PID_NAMESPACE, prepareLab } from "./enter.ts";

/** Like {@link kernelTests}, with the private /run and the PID namespace that a lab needs. */
export function labTests(file: string, define: () => void): void {
  const defineInLab = (): void => {
    // PID 1 ignores signals that have no handler.
    for (const signal of ["SIGTERM", "SIGINT"]) process.on(signal, () => process.exit(1));
    prepareLab();
    define();
  };
  kernelTests(file, defineInLab, { unshare: PID_NAMESPACE });
}
