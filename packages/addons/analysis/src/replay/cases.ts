import { FlowError } from "@bulrush/verdict";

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

  /** Moves to the next case. Returns false if there is none. */
  advance(): boolean {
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

/** Evaluates a flow in every case, unless there are too many. `uncertainty` says why the results may differ or be incomplete. */
export function inEveryCase<T>(evaluate: (cases: Cases) => T): {
  results: T[];
  isComplete: boolean;
  uncertainty: string;
} {
  const cases = new Cases();
  const results: T[] = [];
  let isComplete = false;
  try {
    while (!isComplete && cases.work + CASE_COST * results.length < MAX_WORK) {
      results.push(evaluate(cases));
      isComplete = !cases.advance();
    }
  } catch (error) {
    if (!(error instanceof FlowError)) throw error;
    return { results: [], isComplete: false, uncertainty: `the flow is invalid: ${error.message}` };
  }
  const uncertainty = `it depends on ${[...cases.unknowns].join(" or ")}, which the record does not show`;
  return { results, isComplete, uncertainty };
}
