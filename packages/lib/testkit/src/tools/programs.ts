/** Third-party programs that both releases and tests need. Each function installs into the cache on first use. */
import { existsSync } from "node:fs";
import { delimiter, join } from "node:path";
import { execa } from "execa";
import { cached, withLock } from "./cache.ts";

const install = execa({ timeout: 40 * 60_000, stdin: "ignore" });

/** Returns the environment for `go` commands. It overrides the machine's GOFLAGS and disables cgo. */
export function goEnvironment(): NodeJS.ProcessEnv {
  return { ...process.env, CGO_ENABLED: "0", GOFLAGS: "-buildvcs=false -mod=readonly", GOWORK: "off" };
}

export function isOnPath(program: string): boolean {
  return (process.env["PATH"] ?? "").split(delimiter).some((directory) => existsSync(join(directory, program)));
}

/** Installs a conda-forge package and returns its `bin` directory. */
export async function condaPackage(name: string, version: string): Promise<string> {
  const directory = await cached(name, [version], async (target) => {
    if (!isOnPath("micromamba"))
      throw new Error(
        `Cannot install ${name} ${version} from conda-forge: micromamba is not on PATH. ` +
          "Install it (https://mamba.readthedocs.io), then run `npm run setup:cluster`.",
      );
    await withLock(
      "micromamba",
      () => install`micromamba create -qy -p ${target}/env --override-channels -c conda-forge ${name}=${version}`,
    );
  });
  return join(directory, "env", "bin");
}

/** Returns the path of `helm`. Does not need root. */
export async function helmBinary(): Promise<string> {
  return join(await condaPackage("kubernetes-helm", "4.2.0"), "helm");
}

/** Returns the path of `crane`, which copies images and serves a registry. Does not need root. */
export async function craneBinary(): Promise<string> {
  return join(await condaPackage("crane", "0.21"), "crane");
}

/** Returns the path of `cosign`. Does not need root. */
export async function cosignBinary(): Promise<string> {
  return join(await condaPackage("cosign", "3.0"), "cosign");
}

/** Returns the path of `jq`. Does not need root. */
export async function jqBinary(): Promise<string> {
  return join(await condaPackage("jq", "1.8.1"), "jq");
}

/** Returns the path of `syft`. Does not need root. */
export async function syftBinary(): Promise<string> {
  return join(await condaPackage("syft", "1.44"), "syft");
}

/** Returns the path of `nfpm`, which builds deb and rpm packages. Needs Go, but not root. */
export async function nfpmBinary(): Promise<string> {
  const program = "github.com/goreleaser/nfpm/v2/cmd/nfpm@v2.45.2";
  const build = (GOBIN: string) => install({ env: { ...goEnvironment(), GOBIN } })`go install -trimpath ${program}`;
  return join(await cached("nfpm", [program], build), "nfpm");
}
