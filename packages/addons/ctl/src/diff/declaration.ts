/** Reads and prints the declaration of what a repository deploys. The author of a change never chooses the one in use. */
import { existsSync, lstatSync, readFileSync, statSync } from "node:fs";
import { isAbsolute, join } from "node:path";
import { DECLARATION_FILE, type Declaration, type Root } from "@bulrush/analysis/repository";
import { decodeText, messageOf, printable } from "@bulrush/base";
import { readYamlDocuments } from "@bulrush/kube/yaml";
import { isObject, type JsonObject, sameValue } from "@bulrush/model";
import * as v from "valibot";
import type { Arguments } from "../cli/command.ts";
import { inputError, usageError } from "../errors.ts";

/** Size of the file that declares the environments. A larger file is an input error. */
const MAX_BYTES = 1024 * 1024;

const name = v.pipe(v.string(), v.nonEmpty());
const path = v.pipe(
  name,
  v.check((it) => !isAbsolute(it), "Expected a relative path"),
);
const map = v.custom<JsonObject>(isObject, "Expected a map");
const common = { path, environment: v.optional(name), namespace: v.optional(name) };
const root = v.variant("type", [
  v.strictObject({
    type: v.picklist(["manifests", "kustomization"]),
    ...common,
    targetNamespace: v.optional(name),
    variables: v.optional(map),
  }),
  v.strictObject({
    type: v.literal("chart"),
    ...common,
    release: v.optional(name),
    values: v.optional(v.array(v.union([path, map]))),
  }),
]);
const schema = v.strictObject({
  roots: v.pipe(v.array(root), v.nonEmpty("Expected at least one root")),
  undeployed: v.optional(v.array(name), []),
});

interface Declarations {
  /** The declaration of each --against path, if it has one. */
  readonly declarations: readonly (Declaration | undefined)[];
  /** The errors of proposed declarations, which would stop every comparison once they are merged. */
  readonly incomplete: readonly string[];
  /** Notes on the proposed declarations that differ from those in use. */
  readonly notes: readonly string[];
}

/**
 * Reads --roots or, without it and --render, the declaration in each --against directory.
 *
 * @throws CtlError CTL_INPUT if one of these is invalid, or CTL_USAGE if --roots is not given one pair of directories.
 */
export function readDeclarations(args: Arguments): Declarations {
  const baselines = args.all("against");
  const proposals = args.all("file");
  const given = args.get("roots");
  if (given !== undefined) {
    const paths = [...baselines, ...proposals];
    if (paths.length !== 2 || !paths.every(isDirectory))
      throw usageError("--roots needs one --against directory and one -f directory");
    return { declarations: [readDeclaration(given)], incomplete: [], notes: [] };
  }
  const incomplete: string[] = [];
  const notes: string[] = [];
  const declarations = baselines.map((baseline, i) => {
    const proposal = proposals[i] ?? "";
    if (args.has("render") || !isDirectory(proposal)) return undefined;
    const declaration = declarationIn(baseline);
    try {
      if (!sameValue(declaration, declarationIn(proposal)))
        notes.push(`the change to ${join(proposal, DECLARATION_FILE)} has no effect until it is merged`);
    } catch (error) {
      incomplete.push(messageOf(error));
    }
    return declaration;
  });
  return { declarations, incomplete, notes };
}

/** Formats roots as the text of a declaration. */
export function formatDeclaration(roots: readonly Root[]): string {
  const lines = roots.map((it) => {
    const fields = Object.entries(it).filter(([, value]) => value !== undefined);
    const text = fields.map(([field, value]) => `${field}: ${JSON.stringify(value)}`).join(", ");
    return `  - {${printable(text)}}\n`;
  });
  return `roots:\n${lines.join("")}`;
}

function isDirectory(directory: string): boolean {
  return existsSync(directory) && statSync(directory).isDirectory();
}

function declarationIn(directory: string): Declaration | undefined {
  const file = join(directory, DECLARATION_FILE);
  if (!existsSync(file)) return undefined;
  // An error quotes the file, so a link could copy a file of the CI job into the comment.
  const stat = lstatSync(file);
  if (!stat.isFile() || stat.size > MAX_BYTES) throw inputError(`${file} must be a regular file of at most 1 MiB`);
  return readDeclaration(file);
}

function readDeclaration(file: string): Declaration {
  const invalid = (reason: string): Error => inputError(`Cannot read the roots in ${file}: ${reason}`);
  let text: string;
  try {
    text = decodeText(readFileSync(file));
  } catch (error) {
    throw invalid(messageOf(error));
  }
  const [document, ...others] = readYamlDocuments(text).filter((it) => "problem" in it || it.value !== null);
  if (document === undefined || others.length > 0) throw invalid("Expected one YAML document");
  if ("problem" in document) throw invalid(`line ${document.line}: ${document.problem}`);
  const result = v.safeParse(schema, document.value);
  if (result.success) return result.output;
  const [issue] = result.issues;
  const reason = issue.expected === "never" ? "Unknown field" : issue.message;
  throw invalid(`${v.getDotPath(issue) ?? "the document"}: ${reason}`);
}
