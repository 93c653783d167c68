/** Packages the chart and the plain manifests, pinned to the digests of the images. */
import { appendFileSync, cpSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { formatYaml } from "../../packages/lib/kube/src/yaml.ts";
import { progress } from "../../packages/lib/testkit/src/tools/cache.ts";
import { CHART, DEPLOY } from "../../packages/lib/testkit/src/tools/paths.ts";
import { plainManifests } from "../../packages/lib/testkit/src/tools/plain-manifests.ts";
import { helmBinary } from "../../packages/lib/testkit/src/tools/programs.ts";
import { type Build, exec, writeArchive } from "./build.ts";

/** The directories of `deploy` that the guides use besides the chart and the manifests. */
const SUPPORTING_FILES = ["certificates", "crds", "examples", "helm/bulrush/values", "migration"];

/** Replaces each path of a page in the files below `directory` with its URL, because a release's user has no clone. */
function linkPages(directory: string, docsUrl: string): void {
  const files = readdirSync(directory, { recursive: true, withFileTypes: true }).filter((entry) => entry.isFile());
  for (const { parentPath, name } of files) {
    const path = join(parentPath, name);
    const text = readFileSync(path, "utf8");
    const linked = text.replaceAll(/(?<![\w/.])(?:\.\.\/)*docs(?=\/[\w/-]+\.md)/g, docsUrl);
    writeFileSync(path, linked);
  }
}

/** Returns the path of the chart's archive. `digests` has the digest of each image, such as `bulrush-typha`. */
export async function buildChart(
  build: Pick<Build, "version" | "registry" | "docsUrl" | "work" | "files" | "notRun">,
  digests: Readonly<Record<string, string>>,
): Promise<string> {
  const { version, registry = "", docsUrl, work, files, notRun } = build;
  progress("Packaging the chart and the plain manifests");
  const chart = join(work, "chart");
  cpSync(CHART, chart, { recursive: true });
  if (docsUrl !== undefined) linkPages(chart, docsUrl);
  const annotations: Record<string, string> = docsUrl === undefined ? {} : { "bulrush.io/docs-url": docsUrl };
  for (const [image, digest] of Object.entries(digests)) annotations[`bulrush.io/${image}-digest`] = digest;
  appendFileSync(join(chart, "Chart.yaml"), formatYaml({ annotations }));
  // A replacement in the text keeps the comments that `helm show values` prints.
  const values = join(chart, "values.yaml");
  writeFileSync(values, readFileSync(values, "utf8").replace('repository: ""', `repository: "${registry}"`));
  const versions = [`--version=${version}`, `--app-version=${version}`];
  await exec(await helmBinary(), "package", chart, ...versions, `--destination=${files}`);
  const archive = join(files, `bulrush-${version}.tgz`);

  const deploy = join(work, "deploy");
  mkdirSync(join(deploy, "manifests"), { recursive: true });
  for (const [path, text] of await plainManifests(archive, deploy)) writeFileSync(path, text);
  for (const name of SUPPORTING_FILES) cpSync(join(DEPLOY, name), join(deploy, name), { recursive: true });
  if (docsUrl !== undefined) linkPages(deploy, docsUrl);
  await writeArchive(join(files, `bulrush-manifests_${version}.tar.gz`), work, ["deploy"]);
  notRun.push(`bulrush-${version}.tgz`, `bulrush-manifests_${version}.tar.gz`);
  return archive;
}
