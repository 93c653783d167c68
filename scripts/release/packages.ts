/** Builds the deb and rpm packages that deploy/packages describes. */
import { execFile } from "node:child_process";
import { chmodSync, globSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { mkdtempDisposable } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { promisify } from "node:util";
import { nfpmBinary } from "../../packages/lib/testkit/src/tools/programs.ts";

const RPM_ARCH = { amd64: "x86_64", arm64: "aarch64" };
const TIMEOUT_MS = 10 * 60_000;

export interface PackageOptions {
  /** A semantic version. In the packages, 1.0.0-rc.1 becomes 1.0.0~rc.1, which sorts before 1.0.0. */
  readonly version: string;
  readonly arch: "amd64" | "arm64";
  /** The output of scripts/bundle.ts for Linux on `arch`, with Node.js in `libexec/node`. */
  readonly payload: string;
  /** The URL that the payload was built with. Without one, the payload contains the documentation. */
  readonly docsUrl?: string | undefined;
  readonly outDirectory: string;
}

/** Copies the settings references into `directory`. They are installed without the pages that they link to. */
function writeSettingsPages(directory: string, docsLocation: string): void {
  const reference = join(import.meta.dirname, "../../docs/reference");
  for (const name of globSync("*-settings.md", { cwd: reference })) {
    const text = readFileSync(join(reference, name), "utf8");
    const linked = text.replaceAll(
      /(?<=\]\()[\w./-]+\.md/g,
      (relativePath) => `${docsLocation}/${join("reference", relativePath)}`,
    );
    writeFileSync(join(directory, name), linked);
  }
}

/** Writes `completion.SHELL` into `directory`. It runs the sources, because the payload may be for another architecture. */
async function writeCompletions(directory: string): Promise<void> {
  const ctl = join(import.meta.dirname, "../../packages/addons/ctl/bin/bulrushctl.ts");
  for (const shell of ["bash", "zsh", "fish"]) {
    const { stdout } = await promisify(execFile)(process.execPath, [
      "--conditions=bulrush-source",
      ctl,
      "completion",
      shell,
    ]);
    writeFileSync(join(directory, `completion.${shell}`), stdout);
  }
}

/**
 * Writes `bulrush-agent` as a deb and an rpm, and returns their paths in that order. Installs nfpm into the cache on
 * first use.
 *
 * @throws Error with nfpm's output if it fails.
 */
export async function buildPackages(options: PackageOptions): Promise<string[]> {
  const { version, arch, payload, docsUrl, outDirectory } = options;
  const nfpm = await nfpmBinary();
  const names = [`bulrush-agent_${version}_${arch}.deb`, `bulrush-agent-${version}.${RPM_ARCH[arch]}.rpm`];
  const paths = names.map((name) => resolve(outDirectory, name));
  mkdirSync(outDirectory, { recursive: true });
  // The installed directory gets this mode, and a temporary directory is private.
  chmodSync(payload, 0o755);
  await using pages = await mkdtempDisposable(join(tmpdir(), "bulrush-pages-"));
  writeSettingsPages(pages.path, docsUrl ?? "/usr/lib/bulrush/docs");
  await writeCompletions(pages.path);
  for (const path of paths)
    await promisify(execFile)(nfpm, ["package", "--target", path], {
      cwd: join(import.meta.dirname, "../../deploy/packages"),
      env: { ...process.env, VERSION: version, ARCH: arch, PAYLOAD: resolve(payload), PAGES: pages.path },
      timeout: TIMEOUT_MS,
    });
  return paths;
}
