import { nearestName } from "@bulrush/base";
import type { FlowText } from "@bulrush/verdict";
import { readYamlDocument } from "@bulrush/kube/yaml";
import { inputError } from "../errors.ts";

type Expected = "allow" | "deny";

/** Expectations for the egress or ingress side of a flow. Absent fields are not checked. */
export interface SideExpectation {
  readonly expect?: Expected;
  /**
   * The policy that is expected to decide the flow's egress or ingress verdict. Same format as {@link PolicyTest.by}.
   */
  readonly by?: string;
}

/** A policy test: a set of flows and the expectations that each flow must meet. */
export interface PolicyTest {
  readonly name: string;
  /** One-based line of the test in its file. */
  readonly line: number;
  readonly flows: readonly FlowText[];
  readonly expect?: Expected;
  /**
   * The expected cause of the verdict: a policy, a policy and rule, a profile, or "tier NAME" for a tier's default
   * action.
   */
  readonly by?: string;
  readonly egress?: SideExpectation;
  readonly ingress?: SideExpectation;
  /** The expected verdict with staged policies enforced. */
  readonly staged?: Expected;
}

export interface TestFile {
  /** Manifest paths, relative to the test file. */
  readonly manifests: readonly string[];
  readonly tests: readonly PolicyTest[];
}

/** Maximum number of flows per test, counting every combination of `from`, `to` and `ports`. */
const MAX_FLOWS = 10_000;
const MAX_TESTS = 10_000;

const FILE_FIELDS = ["manifests", "tests"];
const FLOW_FIELDS = ["protocol", "sourcePort", "icmpType", "icmpCode", "ipVersion"] as const;
const END_FIELDS = ["name", "from", "to", "port", "ports"];
const EXPECTATION_FIELDS = ["expect", "by", "egress", "ingress", "staged"];
const TEST_FIELDS = [...END_FIELDS, ...FLOW_FIELDS, ...EXPECTATION_FIELDS];
const SIDE_FIELDS = ["expect", "by"];

type Path = readonly (string | number)[];
type Fields = Readonly<Record<string, unknown>>;

/**
 * Parses a policy test file. Unknown fields are rejected so that a typo cannot make a test pass.
 *
 * @throws CtlError CTL_INPUT listing up to 20 problems with their line numbers.
 */
export function readTestFile(text: string, file: string): TestFile {
  const document = readYamlDocument(text);
  if ("problem" in document) throw inputError(`${file}:${document.line}: ${document.problem}`);
  const problems: string[] = [];
  const report: Report = (path, message) => problems.push(`${file}:${document.lineOf(path)}: ${message}`);
  const root = fieldsOf(document.value, [], FILE_FIELDS, report);
  const tests = root["tests"];
  if (!Array.isArray(tests) || tests.length === 0) report([], `no tests: expected a list under "tests"`);
  else if (tests.length > MAX_TESTS) report(["tests"], `${tests.length} tests; at most ${MAX_TESTS} in a file`);
  const parsedTests = Array.isArray(tests)
    ? tests.slice(0, MAX_TESTS).map((value, i) => readTest(value, ["tests", i], document.lineOf(["tests", i]), report))
    : [];
  const manifests = listOf(root["manifests"]);
  if (manifests.some((path) => typeof path !== "string" || path === ""))
    report(["manifests"], `"manifests" must contain only non-empty paths`);
  if (problems.length > 0) throw inputError(problems.slice(0, 20).join("\n"));
  return { manifests: manifests as readonly string[], tests: parsedTests };
}

type Report = (path: Path, message: string) => void;

function readTest(value: unknown, path: Path, line: number, report: Report): PolicyTest {
  const fields = fieldsOf(value, path, TEST_FIELDS, report);
  const flows = flowsOf(fields, path, report);
  const expect = verdictOf(fields["expect"], [...path, "expect"], report);
  const staged = verdictOf(fields["staged"], [...path, "staged"], report);
  const by = textOf(fields["by"], [...path, "by"], report);
  const egress = sideOf(fields["egress"], [...path, "egress"], report);
  const ingress = sideOf(fields["ingress"], [...path, "ingress"], report);
  if (![expect, staged, by, egress, ingress].some((expectation) => expectation !== undefined))
    report(path, `the test expects nothing: add "expect: allow" or "expect: deny"`);
  const name = textOf(fields["name"], [...path, "name"], report) ?? titleOf(fields, expect);
  return {
    name,
    line,
    flows,
    ...(expect !== undefined && { expect }),
    ...(by !== undefined && { by }),
    ...(egress !== undefined && { egress }),
    ...(ingress !== undefined && { ingress }),
    ...(staged !== undefined && { staged }),
  };
}

/** Builds a default test name, such as "shop/web -> shop/db TCP 5432: allow". */
function titleOf(fields: Fields, expect: Expected | undefined): string {
  const formatList = (value: unknown): string => listOf(value).map(String).join(", ");
  const ports = formatList(fields["port"] ?? fields["ports"]);
  const protocol = (fields["protocol"] === undefined ? "tcp" : formatList(fields["protocol"])).toUpperCase();
  const flow = `${formatList(fields["from"])} -> ${formatList(fields["to"])} ${protocol} ${ports}`.trimEnd();
  return expect === undefined ? flow : `${flow}: ${expect}`;
}

function flowsOf(fields: Fields, path: Path, report: Report): readonly FlowText[] {
  const readPeers = (name: "from" | "to"): readonly unknown[] => {
    const list = listOf(fields[name]);
    if (list.length === 0) report(path, `missing required field "${name}"`);
    return list;
  };
  const from = readPeers("from");
  const to = readPeers("to");
  if (fields["port"] !== undefined && fields["ports"] !== undefined)
    report([...path, "ports"], `"port" and "ports" are mutually exclusive`);
  const ports = listOf(fields["port"] ?? fields["ports"]);
  const count = from.length * to.length * Math.max(ports.length, 1);
  if (count > MAX_FLOWS) {
    report(path, `${count} flows; at most ${MAX_FLOWS} in a test`);
    return [];
  }
  const rest = Object.fromEntries(
    FLOW_FIELDS.filter((name) => fields[name] !== undefined).map((name) => [name, fields[name]]),
  );
  return from.flatMap((source) =>
    to.flatMap((destination) =>
      (ports.length === 0 ? [undefined] : ports).map((port) => ({
        from: source,
        to: destination,
        protocol: "tcp",
        ...rest,
        ...(port !== undefined && { port }),
      })),
    ),
  );
}

/** Parses an `egress` or `ingress` expectation: either a verdict or an object with `expect` and `by`. */
function sideOf(value: unknown, path: Path, report: Report): SideExpectation | undefined {
  if (value === undefined) return undefined;
  if (typeof value === "string") {
    const expect = verdictOf(value, path, report);
    return expect && { expect };
  }
  const fields = fieldsOf(value, path, SIDE_FIELDS, report);
  const expect = verdictOf(fields["expect"], [...path, "expect"], report);
  const by = textOf(fields["by"], [...path, "by"], report);
  if (expect === undefined && by === undefined) report(path, `expected allow, deny, or "expect" and "by"`);
  return { ...(expect !== undefined && { expect }), ...(by !== undefined && { by }) };
}

function verdictOf(value: unknown, path: Path, report: Report): Expected | undefined {
  if (value === undefined) return undefined;
  const verdict = typeof value === "string" ? value.toLowerCase() : "";
  if (verdict === "allow" || verdict === "deny") return verdict;
  report(path, `${JSON.stringify(value)} is neither allow nor deny`);
  return undefined;
}

function textOf(value: unknown, path: Path, report: Report): string | undefined {
  if (value === undefined) return undefined;
  if (typeof value === "string" && value !== "") return value;
  report(path, `${JSON.stringify(value)} must be a non-empty string`);
  return undefined;
}

function fieldsOf(value: unknown, path: Path, known: readonly string[], report: Report): Fields {
  if (value === null || typeof value !== "object" || Array.isArray(value)) {
    report(path, `expected ${known.slice(0, 3).join(", ")}, ...; found ${JSON.stringify(value) ?? "nothing"}`);
    return {};
  }
  for (const name of Object.keys(value)) {
    if (known.includes(name)) continue;
    const suggestion = nearestName(name, known);
    report(
      [...path, name],
      `unknown field "${name}"${suggestion === undefined ? "" : `; did you mean "${suggestion}"?`}`,
    );
  }
  return value as Fields;
}

function listOf(value: unknown): readonly unknown[] {
  if (value === undefined || value === null) return [];
  return Array.isArray(value) ? value : [value];
}
