import { basename, dirname, join } from "node:path";
import { pluralize } from "@bulrush/base";
import { DEFAULT_MAX_FILE_BYTES, EMPTY_MANIFEST, isDirectory, readStream } from "@bulrush/datastore/manifests";
import { chooseDefinitions } from "./choose.ts";
import { readDirectory } from "./directory.ts";
import { isKustomization } from "./layout.ts";
import { merge, type Rendered, renderText } from "./render.ts";
import { formatNames, type Repository, type RepositoryOptions } from "./repository.ts";
import { reasonOf, skipNotes, skipObject, skipValues } from "./skipped.ts";
import { Tree } from "./tree.ts";

/**
 * Reads files, directories and standard input ("-") as a policy author keeps them. Builds Kustomize directories, follows
 * Flux Kustomizations and Argo CD Applications, and reads workloads as stand-in Pods that have no node, address or unique
 * name yet. Malformed manifests are reported in `problems`, and whatever else may affect traffic in `skipped`.
 *
 * @throws DatastoreError DATASTORE_NOT_FOUND if a path does not exist, or DATASTORE_FAILED if it cannot be accessed.
 */
export async function readRepository(paths: readonly string[], options: RepositoryOptions = {}): Promise<Repository> {
  const inputs: Rendered[] = [];
  for (const [index, path] of paths.entries()) inputs.push(await readPath(path, index, options));
  const chosen = chooseDefinitions(inputs.map(({ resources = [] }) => resources));
  const all = merge(inputs);
  const skipped = [
    ...all.skipped,
    ...all.foreign.flatMap((object) => {
      const reason = reasonOf(object);
      return reason === undefined ? skipValues(object) : skipObject(object, reason);
    }),
  ];
  const kinds = all.foreign.flatMap((object) => (reasonOf(object) ? [] : String(object.value["kind"]))).sort();
  const harmless = [
    ...(kinds.length > 0 ? [`${pluralize(kinds.length, "object")} of other kinds (${formatNames(kinds)})`] : []),
    ...(all.otherFiles.length > 0 ? [`${pluralize(all.otherFiles.length, "file")} without Kubernetes objects`] : []),
  ];
  return {
    resources: chosen.resources,
    alternatives: chosen.alternatives,
    problems: [...all.problems, ...chosen.problems],
    notes: [
      ...(all.built.length > 0 ? [`Built with Kustomize: ${formatNames(all.built.toSorted())}`] : []),
      ...(all.deployers.length > 0 ? [`Followed ${formatNames(all.deployers.map(({ id }) => id))}`] : []),
      ...skipNotes(skipped),
      ...(harmless.length > 0 ? [`Skipped ${harmless.join(" and ")}`] : []),
      ...chosen.notes,
    ],
    skippedPolicies: [...new Set(all.skippedPolicies)].sort(),
    skipped,
    deployers: all.deployers,
  };
}

async function readPath(path: string, index: number, options: RepositoryOptions): Promise<Rendered> {
  if (path === "-") {
    const { stdin = process.stdin, maxFileBytes = DEFAULT_MAX_FILE_BYTES, namespace } = options;
    let rendered: Rendered | undefined;
    const { problems } = await readStream(stdin, maxFileBytes, (text) => {
      rendered = renderText(text, path, path, { namespace, isDiscovered: false });
      return EMPTY_MANIFEST;
    });
    return rendered ?? { problems, skipped: [{ id: path, path, reason: "unreadable" }] };
  }
  const isFile = !(await isDirectory(path));
  const tree = new Tree(isFile ? dirname(path) : path, index, options);
  return readDirectory(tree, options, isFile && !isKustomization(path) ? join(tree.root, basename(path)) : undefined);
}
