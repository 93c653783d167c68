/** Bounds the time for one flow, in evaluated rules. A case counts as `CASE_COST` more. */
const MAX_WORK = 10_000;
const CASE_COST = 20;

/** Tries both answers to each question that the record cannot answer, as an evaluation asks them. */
export class Cases {
  /** The facts that the record lacks, such as "the source port". */
  readonly unknowns: Set<string> = new Set();
  /** The evaluation adds the number of rules that it tested. */
  work = 0;
  /** In the order asked. */
  readonly #answers = new Map<string, boolean>();

  /** Returns whether `field` meets `condition` in the current case. */
  assume(field: string, condition: string): boolean {
    const question = `${field} ${condition}`;
    this.unknowns.add(field);
    if (!this.#answers.has(question)) this.#answers.set(question, false);
    return this.#answers.get(question) === true;
  }

  /** Returns the result of each case. The list is incomplete if there are too many. */
  map<T>(evaluate: () => T): { readonly results: readonly T[]; readonly isComplete: boolean } {
    const results: T[] = [];
    while (this.work + CASE_COST * results.length < MAX_WORK) {
      results.push(evaluate());
      if (!this.#advance()) return { results, isComplete: true };
    }
    return { results, isComplete: false };
  }

  #advance(): boolean {
    for (const [question, answer] of [...this.#answers].reverse()) {
      if (!answer) {
        this.#answers.set(question, true);
        return true;
      }
      this.#answers.delete(question);
    }
    return false;
  }
}
