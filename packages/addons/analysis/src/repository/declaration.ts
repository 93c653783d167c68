import type { JsonObject } from "@bulrush/model";

/** The file in which a base branch declares its roots. */
export const DECLARATION_FILE = ".bulrush-roots.yaml";

/** Something that a pipeline deploys. Paths are relative to the compared directory. */
export interface Root {
  readonly type: "manifests" | "kustomization" | "chart";
  /** May have `*`. In the other fields, `{name}` then stands for the first path segment that a `*` matched. */
  readonly path: string;
  /** Roots of different environments are never compared together. A root without one belongs to all. */
  readonly environment?: string | undefined;
  /** The namespace of objects that have none. */
  readonly namespace?: string | undefined;
  /** Replaces the namespace of every object, as Flux does. Not for charts. */
  readonly targetNamespace?: string | undefined;
  /** The values of `${NAME}` variables. Not for charts. */
  readonly variables?: JsonObject | undefined;
  readonly release?: string | undefined;
  /** The values files and inline values of a chart. Later ones win. */
  readonly values?: readonly (string | JsonObject)[] | undefined;
}

export interface Declaration {
  readonly roots: readonly Root[];
  /** The files whose changes do not matter, in gitignore syntax. A root that uses such a file still renders it. */
  readonly undeployed: readonly string[];
}
