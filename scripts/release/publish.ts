/** Runs publish.sh for a release that is signed with a key. */
import { delimiter, dirname, join } from "node:path";
import { execa } from "execa";
import { cosignBinary, craneBinary, helmBinary, jqBinary } from "../../packages/lib/testkit/src/tools/programs.ts";
import { type Build, exec } from "./build.ts";

type Target = Pick<Build, "files" | "version" | "registry" | "plainHttp">;

/** Fails if the key cannot be read or the registry cannot be reached, before the build spends time. */
export async function checkPublishing({ registry, plainHttp }: Target, key: string): Promise<void> {
  await exec(await cosignBinary(), "public-key", `--key=${key}`);
  if (registry === undefined) return;
  await exec(await craneBinary(), `--insecure=${plainHttp}`, "ls", `${registry}/bulrush-typha`).catch(
    (error: Error) => {
      // Registries answer in many ways for a repository that the first push will create.
      if (/dial tcp|tls: |HTTP response to HTTPS client/.test(error.message)) throw error;
    },
  );
}

export async function publish({ files, version, registry = "", plainHttp }: Target, key: string): Promise<void> {
  const tools = [await cosignBinary(), await craneBinary(), await helmBinary(), await jqBinary()];
  const PATH = [...tools.map((tool) => dirname(tool)), process.env["PATH"]].join(delimiter);
  const env = { PATH, KEY: key, REGISTRY: registry, PLAIN_HTTP: String(plainHttp) };
  await execa(join(import.meta.dirname, "publish.sh"), [files, version], {
    env,
    stdin: "ignore",
    timeout: 60 * 60_000,
  });
}
