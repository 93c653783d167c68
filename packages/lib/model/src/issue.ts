/** The location of a field: property names and list indexes from the root. Empty for the whole value. */
export type FieldPath = readonly (string | number)[];

/** A validation error or warning in a resource or v1 value. */
export interface Issue {
  readonly path: FieldPath;
  /** An error makes the value invalid. A warning marks a valid value that is probably a mistake. */
  readonly severity: "error" | "warning";
  /** Describes the issue, without the field path. */
  readonly message: string;
  /**
   * Set if the invalid field still has an unambiguous meaning, such as a CIDR with host bits. Bulrush reports the error
   * but enforces the field as written.
   */
  readonly enforceable?: true;
  /** The stable identifier of a warning, or of an error that callers need to recognize. */
  readonly code?: string;
}

export function errorAt(path: FieldPath, message: string): Issue {
  return { path, severity: "error", message };
}

export function warningAt(path: FieldPath, message: string): Issue {
  return { path, severity: "warning", message };
}

/** Returns whether an issue makes its field unusable, so that conversion must fail closed. */
export function isBlocking(issue: Issue): boolean {
  return issue.severity === "error" && issue.enforceable !== true;
}

/** Formats a path as `spec.ingress[0].action`. Keys that are not identifiers are bracketed: `labels[a/b]`. */
export function formatPath(path: FieldPath): string {
  return path
    .map((part, index) => {
      if (typeof part === "number" || !/^!?\w+$/.test(part)) return `[${part}]`;
      return index === 0 ? part : `.${part}`;
    })
    .join("");
}

/** Formats an issue as `path: message`. */
export function formatIssue({ path, message }: Issue): string {
  return path.length === 0 ? message : `${formatPath(path)}: ${message}`;
}

/** Returns whether `path` is `parent` or a field below it. */
export function isWithin(path: FieldPath, parent: FieldPath): boolean {
  return parent.every((part, index) => path[index] === part);
}
