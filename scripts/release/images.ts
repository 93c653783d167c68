/** Builds the Dockerfile's images for each architecture, with their SBOMs. */
import { randomUUID } from "node:crypto";
import { cpSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { readBuildContext, writeBuildContext } from "../../packages/lib/testkit/src/tools/build-context.ts";
import { progress, withLock } from "../../packages/lib/testkit/src/tools/cache.ts";
import { type Artifact, type Build, checkVersion, exec, HOST_PLATFORM, writeSbom } from "./build.ts";
import { buildArguments, TARGETS } from "./build-arguments.mjs";

interface Index {
  readonly manifests: readonly { readonly digest: string; readonly platform?: { readonly architecture: string } }[];
}

function readIndex(path: string): Index {
  return JSON.parse(readFileSync(path, "utf8")) as Index;
}

/** Returns the ID of the image in buildah's storage. Starts its program if this machine can run it. */
async function buildImage(build: Build, context: string, target: string, platform: string): Promise<string> {
  const title = `bulrush-${target} image for ${platform}`;
  progress(`Building the ${title}`);
  const idFile = join(build.work, "image-id");
  await exec("buildah", ...buildArguments("buildah", target, platform, build), `--iidfile=${idFile}`, context);
  const id = readFileSync(idFile, "utf8").replace("sha256:", "");
  if (platform === HOST_PLATFORM) {
    const container = await exec("buildah", "from", id);
    try {
      await checkVersion(build, "buildah", "run", container, "--", `bulrush-${target}`);
      if (target === "bgp") await exec("buildah", "run", container, "--", "bird", "--version");
    } finally {
      await exec("buildah", "rm", container);
    }
  }
  (platform === HOST_PLATFORM ? build.run : build.notRun).push(title);
  return id;
}

async function buildIndex(build: Build, context: string, target: string): Promise<Artifact> {
  const name = `bulrush-${target}`;
  const layout = join(build.work, name);
  await withLock("buildah", async () => {
    const list = await exec("buildah", "manifest", "create", `${name}-${randomUUID()}`);
    try {
      for (const arch of build.architectures) {
        const id = await buildImage(build, context, target, `linux/${arch}`);
        await exec("buildah", "manifest", "add", list, `containers-storage:${id}`);
      }
      progress(`Compressing ${name}`);
      await exec("buildah", "manifest", "push", "--all", list, `oci:${layout}:${build.version}`);
    } finally {
      await exec("buildah", "manifest", "rm", list);
    }
  });
  const digest = readIndex(join(layout, "index.json")).manifests[0]?.digest ?? "";

  for (const manifest of readIndex(join(layout, "blobs", digest.replace(":", "/"))).manifests) {
    const file = `${name}_${build.version}_linux_${manifest.platform?.architecture}.spdx.json`;
    progress(`Writing ${file}`);
    // syft reads only layouts with a single image.
    const single = join(build.work, file);
    mkdirSync(single);
    symlinkSync(join(layout, "blobs"), join(single, "blobs"));
    cpSync(join(layout, "oci-layout"), join(single, "oci-layout"));
    writeFileSync(join(single, "index.json"), JSON.stringify({ schemaVersion: 2, manifests: [manifest] }));
    await writeSbom(build, `oci-dir:${single}`, name, join(build.files, file));
  }
  await exec("tar", "-cf", join(build.files, `${name}_${build.version}.oci.tar`), "-C", layout, ".");
  return { name: build.registry === undefined ? name : `${build.registry}/${name}`, digest };
}

export async function buildImages(build: Build): Promise<Record<string, Artifact>> {
  const context = join(build.work, "context");
  writeBuildContext(readBuildContext(), context);
  const images: Record<string, Artifact> = {};
  for (const target of TARGETS) images[target] = await buildIndex(build, context, target);
  return images;
}
