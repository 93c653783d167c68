import { printable, spellingHint } from "@bulrush/base";
import { readYamlDocument } from "@bulrush/kube/yaml";
import { formatPath } from "@bulrush/model";
import type { FlowText } from "@bulrush/verdict";
import * as v from "valibot";
import { inputError } from "../errors.ts";

/** Maximum number of flows per test, counting every combination of `from`, `to` and `ports`. */
const MAX_FLOWS = 10_000;
/** A test file with more tests is invalid. */
const MAX_TESTS = 10_000;
const NO_TESTS = 'no tests: expected a list under "tests"';

/** Returns an object schema that rejects unknown fields, so that a typo cannot make a test pass. */
// oxlint-disable-next-line bulrush/declared-return-type -- The test file's type is inferred from this schema.
function fields<E extends v.ObjectEntries>(entries: E) {
  const known = Object.keys(entries);
  return v.strictObject(entries, ({ expected, received, input }) => {
    if (expected === "Object") return `expected ${known.slice(0, 3).join(", ")}, ...; found ${received}`;
    if (expected !== "never") return `missing required field ${expected}`;
    return `unknown field ${received}${spellingHint(String(input), known)}`;
  });
}

/** Returns a schema for a list, which may be written as its only item. */
// oxlint-disable-next-line bulrush/declared-return-type -- The test file's type is inferred from this schema.
function listOf<S extends v.GenericSchema>(item: S) {
  return v.pipe(
    v.unknown(),
    v.transform((value) => [value ?? []].flat()),
    v.array(item),
  );
}

const notText = ({ received }: v.BaseIssue<unknown>): string => `expected a non-empty string; found ${received}`;
const notVerdict = ({ received }: v.BaseIssue<unknown>): string => `${received} is neither allow nor deny`;
const text = v.pipe(
  v.string(notText),
  v.check((value) => value !== "", notText),
);
const verdict = v.pipe(v.string(notVerdict), v.toLowerCase(), v.picklist(["allow", "deny"], notVerdict));
const ends = v.pipe(listOf(v.unknown()), v.nonEmpty("expected at least one end"));
const any = v.exactOptional(v.unknown());
/** `parseFlow` validates these fields, so a bad value fails only its test. */
const TRAFFIC = { protocol: any, sourcePort: any, icmpType: any, icmpCode: any, ipVersion: any };
const expectation = { expect: v.exactOptional(verdict), by: v.exactOptional(text) };

const side = v.pipe(
  v.unknown(),
  v.transform((value) => (typeof value === "string" ? { expect: value } : value)),
  fields(expectation),
  v.check(({ expect, by }) => (expect ?? by) !== undefined, 'expected allow, deny, or "expect" and "by"'),
);

function countFlows({ from, to, port, ports }: Partial<Record<"from" | "to" | "port" | "ports", unknown[]>>): number {
  return [from, to, port ?? ports].reduce((count, list) => count * (list?.length || 1), 1);
}

const policyTest = v.pipe(
  fields({
    name: v.exactOptional(text),
    from: ends,
    to: ends,
    port: v.exactOptional(listOf(v.unknown())),
    ports: v.exactOptional(listOf(v.unknown())),
    ...TRAFFIC,
    ...expectation,
    egress: v.exactOptional(side),
    ingress: v.exactOptional(side),
    staged: v.exactOptional(verdict),
  }),
  v.check(({ port, ports }) => !port || !ports, '"port" and "ports" are mutually exclusive'),
  v.check(
    ({ expect, by, egress, ingress, staged }) => (expect ?? by ?? egress ?? ingress ?? staged) !== undefined,
    'the test expects nothing: add "expect: allow" or "expect: deny"',
  ),
  v.check(
    (test) => countFlows(test) <= MAX_FLOWS,
    ({ input }) => `${countFlows(input)} flows; at most ${MAX_FLOWS} in a test`,
  ),
);

const testFile = fields({
  manifests: v.optional(listOf(text), []),
  tests: v.optional(
    v.pipe(
      v.array(policyTest, NO_TESTS),
      v.nonEmpty(NO_TESTS),
      v.maxLength(MAX_TESTS, `more than ${MAX_TESTS} tests in a file`),
    ),
    [],
  ),
});

/** Expectations for the egress or ingress side of a flow. Absent fields are not checked. */
export interface SideExpectation {
  readonly expect?: "allow" | "deny";
  /** The expected cause of the verdict, in the forms that `bulrushctl test --help` lists. */
  readonly by?: string;
}

/** A set of flows and the expectations that each must meet. */
export interface PolicyTest extends SideExpectation {
  readonly name: string;
  /** One-based line of the test in its file. */
  readonly line: number;
  readonly flows: readonly FlowText[];
  readonly egress?: SideExpectation;
  readonly ingress?: SideExpectation;
  /** The expected verdict with staged policies enforced. */
  readonly staged?: "allow" | "deny";
}

export interface TestFile {
  /** Manifest paths, relative to the test file. */
  readonly manifests: readonly string[];
  readonly tests: readonly PolicyTest[];
}

/**
 * Parses a policy test file.
 *
 * @throws CtlError CTL_INPUT listing up to 20 problems, each with its line and field.
 */
export function readTestFile(source: string, file: string): TestFile {
  const document = readYamlDocument(source);
  if ("problem" in document) throw inputError(`${file}:${document.line}: ${document.problem}`);
  const { success, output, issues } = v.safeParse(testFile, document.value);
  if (success) return { ...output, tests: output.tests.map((test, i) => expand(test, document.lineOf(["tests", i]))) };
  const problems = issues.slice(0, 20).map((issue) => {
    const path = (issue.path ?? []).map(({ key }) => key as string | number);
    return `${file}:${document.lineOf(path)}: ${issue.message}${path.length === 0 ? "" : ` (at ${formatPath(path)})`}`;
  });
  throw inputError(problems.map(printable).join("\n"));
}

/** Lists a test's flows, and gives it a default name such as "shop/web -> shop/db TCP 5432: allow". */
function expand(test: v.InferOutput<typeof policyTest>, line: number): PolicyTest {
  const { name, from, to, port, ports = port ?? [], expect } = test;
  const traffic = {
    protocol: "tcp",
    ...Object.fromEntries(Object.entries(test).filter(([field]) => field in TRAFFIC)),
  };
  const packets = ports.length === 0 ? [traffic] : ports.map((each) => ({ ...traffic, port: each }));
  const pairs = from.flatMap((source) => to.map((destination) => ({ from: source, to: destination })));
  const flows = pairs.flatMap((pair) => packets.map((packet) => ({ ...pair, ...packet })));
  const title =
    `${from.join(", ")} -> ${to.join(", ")} ${String(traffic.protocol).toUpperCase()} ${ports.join(", ")}`.trimEnd();
  return { ...test, name: name ?? (expect === undefined ? title : `${title}: ${expect}`), line, flows };
}
