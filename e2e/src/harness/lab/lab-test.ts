import { kernelTests } from "@bulrush/testkit";
import { PID_NAMESPACE, prepareLab } from "./enter.ts";

/** Registers tests like {@link kernelTests}, and also gives them a private /run and their own PID namespace. */
export function labTests(file: string, define: () => void): void {
  const defineInLab = (): void => {
    // As PID 1 of its PID namespace, this process would ignore SIGTERM and SIGINT without explicit handlers.
    for (const signal of ["SIGTERM", "SIGINT"]) process.on(signal, () => process.exit(1));
    prepareLab();
    define();
  };
  kernelTests(file, defineInLab, { unshare: PID_NAMESPACE });
}
