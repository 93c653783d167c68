/** Builds the archives of bulrushctl and their krew manifest. */
import { cpSync, mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { formatYaml } from "../../packages/lib/kube/src/yaml.ts";
import { progress } from "../../packages/lib/testkit/src/tools/cache.ts";
import { type Build, checkVersion, exec, HOST_PLATFORM, sha256Of, writeArchive, writeSbom } from "./build.ts";
import { buildPayload } from "./payload.ts";

/** Returns the archive's entry in the krew manifest. */
async function buildArchive(build: Build, os: string, arch: string): Promise<object> {
  const name = `bulrushctl_${build.version}_${os}_${arch}`;
  const file = `${name}.tar.gz`;
  progress(`Building ${file}`);
  const payload = join(build.work, name);
  await buildPayload(payload, build.version, `${os}/${arch}`, "--ctl-only", `--docs-url=${build.docsUrl ?? ""}`);
  const sbom = join(build.files, `${name}.spdx.json`);
  await writeSbom(build, `dir:${payload}`, "bulrushctl", sbom);
  cpSync(sbom, join(payload, "sbom.spdx.json"));
  const archive = join(build.files, file);
  await writeArchive(archive, payload, readdirSync(payload));

  if (`${os}/${arch}` === HOST_PLATFORM) {
    const unpacked = join(build.work, "unpacked");
    mkdirSync(unpacked);
    await exec("tar", "-xf", archive, "-C", unpacked);
    await checkVersion(build, join(unpacked, "bin/bulrushctl"));
    build.run.push(file);
  } else build.notRun.push(file);
  return {
    selector: { matchLabels: { os, arch } },
    // Without a URL, the manifest still works with `kubectl krew install --manifest --archive`.
    uri: build.downloadUrl === undefined ? file : `${build.downloadUrl}/${file}`,
    sha256: sha256Of(archive),
    bin: "bin/bulrushctl",
  };
}

export async function buildCli(build: Build): Promise<void> {
  const platforms: object[] = [];
  for (const os of ["linux", "darwin"])
    for (const arch of build.architectures) platforms.push(await buildArchive(build, os, arch));
  const manifest = {
    apiVersion: "krew.googlecontainertools.github.com/v1alpha2",
    kind: "Plugin",
    metadata: { name: "bulrush" },
    spec: {
      version: `v${build.version}`,
      shortDescription: "Test, explain and inspect network policy",
      description:
        "Validates, explains and compares Kubernetes and Calico network policies,\n" +
        "and shows whether every node of a Bulrush installation enforces them.\n",
      platforms,
    },
  };
  writeFileSync(join(build.files, "krew.yaml"), formatYaml(manifest));
}
