import { mkdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { cached } from "@bulrush/testkit/tools/cache";
import { execa } from "execa";
import { REPOSITORY } from "./paths.ts";

/** The release for upgrades and comparisons. After each release, set it to that release's commit and version. */
export const EARLIER = { commit: "26bc1afe319896de5493c993d240b6f8b4c20b0e", version: "0.4.0" };

const run = execa({ timeout: 20 * 60_000, stdin: "ignore" });

/** Writes the earlier release's source to a new directory. Throws if Git does not have its commit. */
export async function extractEarlierCommit(checkout: string): Promise<void> {
  const git = run({ cwd: REPOSITORY });
  if ((await git({ reject: false })`git cat-file -e ${`${EARLIER.commit}^{commit}`}`).failed)
    throw new Error(
      `Cannot build the earlier release: this checkout lacks commit ${EARLIER.commit}. ` +
        "In a shallow clone, run `git fetch --unshallow`.",
    );
  mkdirSync(checkout);
  await git`git archive --output=${checkout}.tar ${EARLIER.commit}`;
  await run`tar --extract --file=${checkout}.tar --directory=${checkout}`;
  rmSync(`${checkout}.tar`);
}

/** Returns the directory with the `bin` of the earlier release. The first call builds it, and needs the npm registry. */
export async function earlierBundle(): Promise<string> {
  const cache = await cached("earlier-bundle", [EARLIER.commit], async (directory) => {
    const checkout = join(directory, "checkout");
    await extractEarlierCommit(checkout);
    await run({ cwd: checkout })`npm run --silent setup`;
    await run({ cwd: checkout })`${process.execPath} scripts/bundle.ts ${join(directory, "bundle")}`;
    rmSync(checkout, { recursive: true });
  });
  return join(cache, "bundle");
}
