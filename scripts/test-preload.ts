/** Preloaded into each test process. It prepares a file that has its own process, as test-group.ts does the others. */
import { readFileSync } from "node:fs";

const file = process.argv[1] ?? "";
const source = file.endsWith(".test.ts") ? readFileSync(file, "utf8") : "";

// `kernelTests` replaces the process to enter namespaces, after the file has loaded all its modules. Entering them
// first saves a second per file. A file that passes options still enters them itself.
if (/\.kernel\.(?:slow\.)?test\.ts$/.test(file)) {
  const { isInsideKernelTests, kernelTests, skipWithoutNamespaces } = await import("@bulrush/testkit");
  const hasDefaults = source.includes("kernelTests(import.meta.filename") && !/keepRoot|unshare:/.test(source);
  if (hasDefaults && !isInsideKernelTests() && skipWithoutNamespaces() === false) kernelTests(file, () => {});
}

if (source.includes('from "fast-check"')) {
  const [{ SEED }, fc] = await Promise.all([import("@bulrush/testkit"), import("fast-check")]);
  fc.configureGlobal({ seed: SEED });
}
