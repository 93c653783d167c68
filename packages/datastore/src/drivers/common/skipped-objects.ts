import { boundedProblems, type Problem } from "@bulrush/convert";

/** Maximum number of problems retained per resource collection. */
const MAX_PROBLEMS = 20;

/** A bounded record of objects that were skipped because they have no usable name. A relist clears the record. */
export class SkippedObjects {
  readonly #bySource = new Map<string, Problem[]>();
  readonly #onChange: () => void;

  constructor(onChange: () => void) {
    this.#onChange = onChange;
  }

  /** Clears the problems recorded for a collection when a new list of it starts. */
  startList(source: string): void {
    if (this.#bySource.delete(source)) this.#onChange();
  }

  add(source: string, kind: string, message: string): void {
    const problems = this.#bySource.get(source) ?? [];
    if (problems.length > MAX_PROBLEMS) return;
    problems.push({ severity: "error", message, kind, effect: "ignored" });
    this.#bySource.set(source, problems);
    this.#onChange();
  }

  list(): readonly Problem[] {
    return [...this.#bySource.values()].flatMap((problems) => boundedProblems(problems, MAX_PROBLEMS));
  }
}
