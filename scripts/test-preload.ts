/**
 * Preloaded into each test process. `kernelTests` replaces the process to enter namespaces, after the file has loaded
 * all its modules. Entering them first saves a second per file. A file that passes options still enters them itself.
 */
import { readFileSync } from "node:fs";

const file = process.argv[1] ?? "";
if (/\.kernel\.(?:slow\.)?test\.ts$/.test(file)) {
  const { isInsideKernelTests, kernelTests, skipWithoutNamespaces } = await import("@bulrush/testkit");
  const source = readFileSync(file, "utf8");
  const hasDefaults = source.includes("kernelTests(import.meta.filename") && !/keepRoot|unshare:/.test(source);
  if (hasDefaults && !isInsideKernelTests() && skipWithoutNamespaces() === false) kernelTests(file, () => {});
}
