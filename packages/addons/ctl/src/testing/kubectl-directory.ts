import { mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { tempDirectory } from "@bulrush/testkit";

/**
 * The policies that `kubectl --recursive` finds in {@link writeKubectlDirectory}, each with the label `from` of its last
 * definition. `e2e/src/tests/ctl/repository-tools.test.ts` checks this against kubectl.
 */
export const FOUND_BY_KUBECTL: Readonly<Record<string, string>> = {
  ...Object.fromEntries(
    ["hidden", "bare", "hidden-directory", "module", "item", "no-version", "inner", "linked-file", "escaped"].map(
      (name) => [name, name],
    ),
  ),
  twice: "file",
  same: "2",
};

/** Returns a new directory with policies in unusual files and lists. kubectl reads some of them and skips the others. */
export function writeKubectlDirectory(): string {
  const policy = (name: string, from = name) => ({
    apiVersion: "networking.k8s.io/v1",
    kind: "NetworkPolicy",
    metadata: { name, labels: { from } },
  });
  const files = {
    "in/.hidden.yaml": policy("hidden"),
    "in/.yaml": policy("bare"),
    "in/.dir/p.yml": policy("hidden-directory"),
    "in/node_modules/p.json": policy("module"),
    "in/upper.YAML": policy("upper"),
    "in/a.yaml": policy("twice", "file"),
    "in/a/z.yaml": policy("twice", "directory"),
    "in/items.yaml": { apiVersion: "v1", kind: "ConfigMap", metadata: { name: "c" }, items: [policy("item")] },
    "in/no-version.yaml": { kind: "Anything", items: [policy("no-version")] },
    "in/inherited.yaml": { ...policy("outer"), items: [{ metadata: policy("inner").metadata }] },
    "in/null.yaml": { ...policy("null"), items: null },
    "in/list.yaml": { apiVersion: "v1", kind: "List", items: [policy("same", "1"), policy("same", "2")] },
    "out/file.yaml": policy("linked-file"),
    "out/directory/p.yaml": policy("linked-directory"),
  };
  const root = tempDirectory();
  for (const [path, value] of Object.entries(files)) {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), JSON.stringify(value));
  }
  const directory = join(root, "in");
  writeFileSync(join(directory, ".escaped.json"), JSON.stringify(policy("escaped")).replace("api", "\\u0061pi"));
  for (const name of ["file.yaml", "directory"]) symlinkSync(`../out/${name}`, join(directory, name));
  return directory;
}
