import { mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join, matchesGlob } from "node:path";
import { REPOSITORY } from "./paths.ts";

const DOCKERFILE = join(REPOSITORY, "deploy/docker/Dockerfile");

/** Reads the Docker build context into memory, keyed by path, so that the hash and the build see the same contents. */
export function readBuildContext(): Map<string, Buffer> {
  const ignored = readFileSync(`${DOCKERFILE}.dockerignore`, "utf8").trim().split("\n");
  const files = new Map<string, Buffer>();
  const visit = (directory: string): void => {
    for (const entry of readdirSync(join(REPOSITORY, directory), { withFileTypes: true })) {
      const path = join(directory, entry.name);
      if (ignored.some((pattern) => matchesGlob(path, pattern))) continue;
      if (entry.isDirectory()) visit(path);
      else if (entry.isFile()) files.set(path, readFileSync(join(REPOSITORY, path)));
    }
  };
  visit("");
  return files.set("Dockerfile", readFileSync(DOCKERFILE));
}

/** Writes the result of {@link readBuildContext} into `directory`. */
export function writeBuildContext(files: ReadonlyMap<string, Buffer>, directory: string): void {
  for (const [path, contents] of files) {
    mkdirSync(dirname(join(directory, path)), { recursive: true });
    writeFileSync(join(directory, path), contents);
  }
}
