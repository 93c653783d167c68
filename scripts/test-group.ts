import { flushCompileCache } from "node:module";
import { describe, test } from "node:test";
import { pathToFileURL } from "node:url";
import { restartTestRandom, SEED } from "@bulrush/testkit";
import fc from "fast-check";

const EXIT_TIMEOUT_MS = 60_000;

/**
 * Runs test files one after the other in this process, so that they load their modules only once. Each file becomes a
 * suite with the file's path as its name, which also confines the file's hooks to its own tests.
 *
 * @param files Paths relative to the working directory.
 * @public Imported by the scripts that test.ts generates.
 */
export async function runTestFiles(files: readonly string[]): Promise<void> {
  fc.configureGlobal({ seed: SEED });
  for (const file of files) {
    // A seed must replay a file's failure also when the file runs alone.
    restartTestRandom();
    await describe(file, async () => {
      try {
        // oxlint-disable-next-line import/no-dynamic-require -- The runner chooses the files.
        await import(pathToFileURL(file).href);
      } catch (error) {
        // The totals count only tests, so a failed suite would end the run with "fail 0".
        void test("loads", () => Promise.reject(error));
      }
    });
    // Node.js would write the cache at exit, after the other processes have stripped the same modules themselves.
    flushCompileCache();
  }
  // Without this, a leak would be reported only at the timeout of the whole process, and without a hint.
  setTimeout(() => {
    process.stderr.write(`The tests have ended, but left these open: ${process.getActiveResourcesInfo().join(", ")}\n`);
    process.exit(1);
  }, EXIT_TIMEOUT_MS).unref();
}
