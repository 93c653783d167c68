/**
 * Chooses the unchanged parts to evaluate a change with: all of them, unless that would take minutes.
 *
 * A large repository is reduced to some of its namespaces: those of the change, and those with a policy that can select
 * what it edits. Any other is left out as a whole, so its pods count as peers outside the input that admit everything.
 * That can add a connection to the report, whereas half of a namespace's policies could hide one, and so could a
 * cluster-wide policy without the namespaced policies that override it.
 *
 * The parts are chosen by searching their unrendered text, so one that computes its namespace or kind can be missed.
 */
import { getOrInsert } from "@bulrush/base";
import { NAMESPACE_LABEL, sameValue } from "@bulrush/model";
import { isPolicy } from "./deployments.ts";
import type { Part } from "./parts.ts";
import { keyOf, type RepositoryResource } from "./repository.ts";
import { holdsPolicy, POLICY_NAME, policyDocuments, valuesReadBy } from "./skipped.ts";

/** The work, in plain files, up to which a change is evaluated with every other part. */
const MAX_CONTEXT_FILES = 2_000;
const FILES_PER_BUILD = 50;
const CLUSTER_WIDE =
  /(?:Global|Admin|Cluster)Network(?:Policy|Set)|\b(?:Tier|IPPool|HostEndpoint|FelixConfiguration)\b/;
/** Matches a policy that may apply to peers in another namespace. */
const REACHES_OUT = /namespaceSelector|ipBlock|projectcalico/;
/** Matches a label key that a template computes, such as `{{ .Release.Name }}-client`. It can be any word. */
const COMPUTED_KEY = /\}\}[\w./"'-]*:\s|\bkey: *[\w./"'-]*\{\{/;
/** Matches the labels that have an effect without a selector. */
const BUILT_IN_LABEL = /^(?:k8s-app$|service\.kubernetes\.io\/)|projectcalico/;

type Resources = readonly RepositoryResource[];
type Differs = (before: Resources, after: Resources) => boolean;

/**
 * Renders the context of a change. Returns a test for the resources to evaluate.
 *
 * @param changes The two versions of each part that differs.
 * @param render Renders those of the parts that it has not rendered yet, and returns the resources of all so far.
 */
export async function renderContext(
  parts: readonly Part[],
  changes: readonly (readonly [Resources, Resources])[],
  differs: Differs,
  render: (parts: readonly Part[]) => Promise<Resources>,
): Promise<(entry: RepositoryResource) => boolean> {
  const edits = editsOf(changes, differs);
  const cost = parts.reduce((sum, { type }) => sum + (type === "file" ? 1 : FILES_PER_BUILD), 0);
  if (cost <= MAX_CONTEXT_FILES || edits.some(({ namespace }) => namespace === undefined)) {
    await render(parts);
    return () => true;
  }
  const namespaces = new Set(edits.map(({ namespace }) => namespace));
  // A workload that comes or goes is a change whoever its neighbors are, so only their policies are needed.
  const growing = new Set(edits.flatMap((it) => (it.kind === "Pod" && !it.isModified ? it.namespace : [])));
  const populated = edits.filter(
    (it) => it.isModified || (!/^(?:Namespace|ServiceAccount)$/.test(it.kind) && !growing.has(it.namespace)),
  );
  const words = [...new Set(edits.flatMap((it) => it.words))];
  const hasWord = (text: string): boolean => words.some((word) => text.includes(word) || COMPUTED_KEY.test(text));
  const selects = (text: string): boolean => REACHES_OUT.test(text) && hasWord(text);
  const [hasPolicy, isClusterWide] = [searchFor(mayHavePolicy), searchFor((text) => CLUSTER_WIDE.test(text))];
  const [isNear, isNeighbor] = [mayBeIn(namespaces), mayBeIn(new Set(populated.map((it) => it.namespace)))];
  const candidates = parts.filter((part) => namespaces.has(part.namespace) || !isLikeDefaults(part, words));
  // A new version of a chart often changes only labels that nothing selects.
  if (edits.every((it) => it.isRelabeled)) {
    const all = await render(candidates.filter((it) => (hasPolicy(it) || isNear(it)) && hasWord(selectorText(it))));
    if (!all.some((it) => it.resource.kind !== "Pod" && hasWord(specText(it)))) return () => false;
  }
  const rendered = await render(
    candidates.filter(
      (part) =>
        isClusterWide(part) ||
        (part.type === "file" ? isNear(part) : isNeighbor(part)) ||
        (hasPolicy(part) && (isNear(part) || selects(selectorText(part)))),
    ),
  );
  for (const policy of rendered.filter(isPolicy)) {
    const { namespace } = policy.resource.metadata;
    if (namespace === undefined || selects(specText(policy))) namespaces.add(namespace);
  }
  const isNeeded = namespaces.has(undefined) ? () => true : mayBeIn(namespaces);
  await render(candidates.filter((part) => hasPolicy(part) && isNeeded(part)));
  return ({ resource: { metadata } }) =>
    metadata.namespace === undefined || namespaces.has(undefined) || namespaces.has(metadata.namespace);
}

/** Describes each object that differs. A policy in another namespace can tell only if it has one of the `words`. */
function editsOf(changes: readonly (readonly [Resources, Resources])[], differs: Differs) {
  const versions = new Map<string, [RepositoryResource[], RepositoryResource[]]>();
  for (const sides of changes) {
    const [old, next] = [Map.groupBy(sides[0], keyOf), Map.groupBy(sides[1], keyOf)];
    for (const key of new Set([...old.keys(), ...next.keys()])) {
      const [before, after] = [old.get(key) ?? [], next.get(key) ?? []];
      if (!differs(before, after)) continue;
      const known = versions.get(key) ?? [[], []];
      versions.set(key, [known[0].concat(before), known[1].concat(after)]);
    }
  }
  return Array.from(versions.values(), ([before, after]) => {
    const entry = (before[0] ?? after[0]) as RepositoryResource;
    const { kind, metadata } = entry.resource;
    const isModified = before.length > 0 && after.length > 0;
    const valuesOf = (all: Resources, key: string): unknown => all.map((it) => it.resource.metadata.labels?.[key]);
    const labels = [...before, ...after]
      .flatMap(({ resource }) => Object.keys(resource.metadata.labels ?? {}))
      .filter((key) => key !== NAMESPACE_LABEL && !sameValue(valuesOf(before, key), valuesOf(after, key)));
    // Calico's policies can select almost anything. Those of Kubernetes see pods, and the labels of namespaces.
    let words = isPolicy(entry) ? [] : ["projectcalico", "pcsa."];
    if (kind === "Namespace" || (kind === "Pod" && isModified)) words = [...words, ...labels];
    const isRelabeled =
      isModified &&
      (entry.workload !== undefined || /^(?:Namespace|Service|ServiceAccount)$/.test(kind)) &&
      !labels.some((key) => BUILT_IN_LABEL.test(key)) &&
      !differs(before.map(withoutLabels), after.map(withoutLabels));
    if (kind === "Pod" && isModified && !isRelabeled) words = [""];
    const namespace = kind === "Namespace" ? metadata.name : metadata.namespace;
    return { kind, namespace, isModified, isRelabeled, words };
  });
}

function specText({ resource }: RepositoryResource): string {
  return JSON.stringify([resource.apiVersion, resource.spec]);
}

function withoutLabels({ resource, ...entry }: RepositoryResource): RepositoryResource {
  return { ...entry, resource: { ...resource, metadata: { ...resource.metadata, labels: {} } } };
}

/** Returns a test for the parts that have a matching file. Parts share files, which are searched once. */
function searchFor(matches: (text: string, file: string) => boolean): (part: Part) => boolean {
  const known = new Map<string, boolean>();
  return ({ tree, files }) => files.some((file) => getOrInsert(known, file, () => matches(tree.text(file), file)));
}

function mayHavePolicy(text: string, file: string): boolean {
  return file.endsWith(".tgz") || holdsPolicy(text);
}

/** Returns a test for the parts that are deployed to one of the namespaces, or that name one. */
function mayBeIn(namespaces: ReadonlySet<string | undefined>): (part: Part) => boolean {
  // Most files have the word "default". The name of an invalid namespace can be anything.
  const names = Array.from(namespaces, (it = "") =>
    it === "default" ? `amespace"?: *["']?default` : String.raw`(?<![\w./-])${it.replace(/[^\w-]/g, ".")}`,
  );
  const pattern = new RegExp(String.raw`(?:${names.join("|") || "(?!)"})(?![\w./-])`);
  const namesOne = searchFor((text) => pattern.test(text));
  return (part) => namespaces.has(part.namespace ?? "default") || namesOne(part);
}

/** Returns whether a part is an environment of a chart that sets no value on which a policy depends. */
function isLikeDefaults({ tree, entry, files, valuesFile }: Part, words: readonly string[]): boolean {
  if (valuesFile === undefined) return false;
  const text = tree.text(valuesFile);
  const paths = tree.once(`policy values ${entry}`, () => {
    const texts = files.map((file) => tree.text(file));
    // A policy can be in a helper that a template includes on a condition, or in a dependency that has one.
    const includers = texts.filter((it) => !/\bkind:|\bdefine /.test(it));
    const conditions = tree.text(entry).match(/(?<=\bcondition: +["']?)[\w.-]+/g) ?? [];
    return [...valuesReadBy([...texts.flatMap(policyDocuments), ...includers]), ...conditions];
  });
  if (paths.some((path) => path.split(".").every((key) => text.includes(key)))) return false;
  return !POLICY_NAME.test(text) && !holdsPolicy(text) && !words.some((word) => word !== "" && text.includes(word));
}

/**
 * Returns the text from which the selectors of a part's policies and Services are made. Nearly every chart has a helper with labels
 * such as its version, so only the helpers that the body of such an object includes count.
 */
function selectorText({ tree, files, type }: Part): string {
  const isTemplate = (file: string): boolean => type === "chart" && tree.id(file).includes("templates/");
  const templates = files.filter(isTemplate).map((file) => tree.text(file));
  const helpers = templates.flatMap((text) => text.split(/\bdefine +/).slice(1));
  const used = new Set(
    templates
      .filter((text) => holdsPolicy(text) || /\bkind:\W*Service\b/.test(text))
      .map((text) => text.replace(/^metadata:\n(?: .*\n)*/gm, "")),
  );
  for (const text of used) {
    const isComputed = /\b(?:define\b|tpl\b|(?:include|template) +[^" ])/.test(text);
    for (const other of isComputed ? templates : helpers)
      if (isComputed || text.includes(other.split(/[\s}]/, 1).join())) used.add(other);
  }
  // An archived chart can have any policy, with any key.
  const others = files.filter((file) => !isTemplate(file));
  return [
    ...used,
    ...others.map((file) => (file.endsWith(".tgz") ? "namespaceSelector {{ key }}: " : tree.text(file))),
  ].join("\n");
}
