import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import { accessSync, constants, readFileSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";
import { goEnvironment } from "@bulrush/testkit/tools/programs";
import { execa } from "execa";
import { REPOSITORY } from "../paths.ts";

/** Directory of the Go module that pins the versions of kube-apiserver, etcd and etcdctl. */
export const TOOLS_DIRECTORY: string = join(REPOSITORY, "e2e/tools");

/** The Go package of each binary to build, keyed by binary name. */
export const KUBE_PROGRAMS = {
  etcd: "go.etcd.io/etcd/server/v3",
  etcdctl: "go.etcd.io/etcd/etcdctl/v3",
  "kube-apiserver": "k8s.io/kubernetes/cmd/kube-apiserver",
} as const;

type KubeProgram = keyof typeof KUBE_PROGRAMS;

/** Flags for `go build`. kube-apiserver reports its real version only if the linker sets it. */
export const BUILD_FLAGS: readonly string[] = [
  "-trimpath",
  `-ldflags=${[
    "-s -w",
    "-X k8s.io/component-base/version.gitVersion=v1.36.3",
    "-X k8s.io/component-base/version.gitMajor=1",
    "-X k8s.io/component-base/version.gitMinor=36",
  ].join(" ")}`,
];

/** The path of each built binary. */
export type KubeBinaries = Readonly<Record<KubeProgram, string>>;

const SETUP_HINT = "run `npm run setup:kube` once";

/** Returns the Go version, or undefined if Go is not installed. */
export function goVersion(): string | undefined {
  try {
    const options = { cwd: TOOLS_DIRECTORY, env: goEnvironment(), encoding: "utf8", stdio: "pipe" } as const;
    return execFileSync("go", ["env", "GOVERSION"], options).trim();
  } catch {
    return undefined;
  }
}

/**
 * Returns the cache directory for the Kubernetes test binaries, or undefined if Go is not installed. The directory is
 * outside the checkout, so that a fresh clone reuses it.
 */
export function kubeCacheDirectory(): string | undefined {
  const version = goVersion();
  if (version === undefined) return undefined;
  const key = createHash("sha256");
  for (const file of ["go.mod", "go.sum"]) key.update(readFileSync(join(TOOLS_DIRECTORY, file))).update("\0");
  key.update([version, process.arch, ...BUILD_FLAGS].join("\0"));
  const cache = process.env["XDG_CACHE_HOME"] ?? "";
  return join(cache === "" ? join(homedir(), ".cache") : cache, "bulrush-e2e", key.digest("hex").slice(0, 32));
}

/** Returns the paths of the binaries in `directory`, or undefined if any binary is missing. */
export function binariesIn(directory: string): KubeBinaries | undefined {
  const binaries = {
    etcd: join(directory, "etcd"),
    etcdctl: join(directory, "etcdctl"),
    "kube-apiserver": join(directory, "kube-apiserver"),
  };
  try {
    for (const file of Object.values(binaries)) accessSync(file, constants.X_OK);
    return binaries;
  } catch {
    return undefined;
  }
}

let cachedBinaries: KubeBinaries | undefined;

/** Returns the paths of the cached binaries, or undefined if they have not been built. */
function findKubeBinaries(): KubeBinaries | undefined {
  if (cachedBinaries !== undefined) return cachedBinaries;
  const directory = kubeCacheDirectory();
  if (directory !== undefined) cachedBinaries = binariesIn(directory);
  return cachedBinaries;
}

/**
 * Builds kube-apiserver, etcd and etcdctl unless they are cached, and prints the progress to standard error.
 *
 * @throws Error if Go is not installed or the build fails.
 */
export async function buildKubeBinaries(): Promise<void> {
  if (findKubeBinaries() !== undefined) return;
  await execa({ cwd: REPOSITORY, stderr: "inherit" })`npm run --silent setup:kube`;
}

/**
 * Returns the paths of the cached kube-apiserver, etcd and etcdctl binaries.
 *
 * @throws Error with build instructions if the binaries are missing.
 */
export function kubeBinaries(): KubeBinaries {
  const binaries = findKubeBinaries();
  if (binaries === undefined) throw new Error(`kube-apiserver and etcd are not built; ${SETUP_HINT}`);
  return binaries;
}

/**
 * Returns the `skip` option for a test that needs kube-apiserver or etcd: false if the binaries exist, otherwise the
 * reason. With CI=true it always returns false, so that missing binaries fail the test.
 */
export function skipWithoutKube(): string | false {
  if (process.env["CI"] === "true" || findKubeBinaries() !== undefined) return false;
  return `kube-apiserver and etcd are not built; ${SETUP_HINT} (needs Go, about 5 minutes)`;
}
