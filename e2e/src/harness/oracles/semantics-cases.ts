import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { REPOSITORY } from "../paths.ts";

/** A connection in a policy semantics test case, with its expected verdict. */
export interface SemanticsFlow {
  /** Source and destination workloads, as `namespace/name`. */
  readonly from: string;
  readonly to: string;
  readonly protocol: "TCP" | "UDP" | "SCTP";
  /** The destination port. */
  readonly port: number;
  /** The source port. If absent, the flow uses a port that no policy in the test case mentions. */
  readonly sourcePort?: number;
  /** The IP version. Defaults to IPv4 if both endpoints have an IPv4 address. */
  readonly ipVersion?: 4 | 6;
  readonly verdict: "allow" | "deny";
  /** 1-based line number in the flow file. */
  readonly line: number;
}

export interface SemanticsCase {
  /** Base name of the test case's files, such as `14-tier-order`. */
  readonly name: string;
  /** Description of the test case, from the first comment in its manifest. */
  readonly title: string;
  /** Manifest paths in load order: the shared fixture, then the test case's manifest. */
  readonly manifests: readonly string[];
  readonly flowFile: string;
  readonly flows: readonly SemanticsFlow[];
  /** Whether the manifests are deliberately invalid. Problems must be reported if and only if this is true. */
  readonly reportsProblems: boolean;
  /** Whether the test case has non-pod endpoints, which the harness cannot probe with real connections. */
  readonly explainOnly: boolean;
}

/** Directory with the shared fixture `base.yaml`, and `NN-title.yaml` and `NN-title.flows` for each test case. */
const SEMANTICS_DIRECTORY = join(REPOSITORY, "e2e/testdata/semantics");

const FIXTURE_FILE = "base.yaml";
const FLOW =
  /^(?<from>[a-z0-9-]+\/[a-z0-9-]+)(?::(?<sourcePort>\d+))? -> (?<to>[a-z0-9-]+\/[a-z0-9-]+) (?<protocol>TCP|UDP|SCTP)\/(?<port>\d+)(?: v(?<family>4|6))? (?<verdict>allow|deny)$/;
const DIRECTIVES = ["reports-problems", "explain-only"] as const;

interface FlowFile {
  readonly flows: readonly SemanticsFlow[];
  readonly directives: ReadonlySet<string>;
}

/**
 * Parses a flow file. Each line is a flow (`x/a:4000 -> y/b TCP/80 v6 allow`; source port and IP version are optional),
 * a directive (`reports-problems` or `explain-only`), or blank. `#` starts a comment.
 *
 * @throws Error with the file and line number for an invalid line or a duplicate flow.
 */
export function parseFlows(text: string, file: string): FlowFile {
  const flows: SemanticsFlow[] = [];
  const directives = new Set<string>();
  const seen = new Map<string, number>();
  for (const [i, raw] of text.split("\n").entries()) {
    const line = i + 1;
    const content = raw.replace(/#.*/, "").trim().replaceAll(/\s+/g, " ");
    if (content === "") continue;
    if (DIRECTIVES.some((directive) => directive === content)) {
      directives.add(content);
      continue;
    }
    const groups = FLOW.exec(content)?.groups;
    if (groups === undefined) throw new Error(`${file}:${line}: Not a flow or directive: "${content}"`);
    const flow = readFlow(groups, line);
    if (flow.from === flow.to) throw new Error(`${file}:${line}: Source and destination are both ${flow.from}`);
    if (!isPort(flow.port) || (flow.sourcePort !== undefined && !isPort(flow.sourcePort)))
      throw new Error(`${file}:${line}: A port must be 1-65535`);
    const key = content.replace(/ (allow|deny)$/, "");
    const earlier = seen.get(key);
    if (earlier !== undefined) throw new Error(`${file}:${line}: Duplicate of the flow on line ${earlier}`);
    seen.set(key, line);
    flows.push(flow);
  }
  return { flows, directives };
}

function readFlow(groups: Readonly<Record<string, string | undefined>>, line: number): SemanticsFlow {
  const { from = "", to = "", port, sourcePort, family } = groups;
  return {
    from,
    to,
    protocol: groups["protocol"] as SemanticsFlow["protocol"],
    port: Number(port),
    ...(sourcePort === undefined ? {} : { sourcePort: Number(sourcePort) }),
    ...(family === undefined ? {} : { ipVersion: family === "6" ? 6 : 4 }),
    verdict: groups["verdict"] as SemanticsFlow["verdict"],
    line,
  };
}

function isPort(port: number): boolean {
  return port >= 1 && port <= 65_535;
}

/** Returns the comment on a manifest's first line. Throws if that line is not a comment. */
export function parseTitle(text: string, file: string): string {
  const first = /^# (?<title>\S.*)/.exec(text)?.groups?.["title"];
  if (first === undefined) throw new Error(`${file}:1: The first line must be a comment that describes the case`);
  return first.trim();
}

/** Loads all test cases in numeric order. Throws if a case lacks its `.yaml` or `.flows` file. */
export function loadSemanticsCases(directory: string = SEMANTICS_DIRECTORY): SemanticsCase[] {
  const files = readdirSync(directory).filter((file) => file !== FIXTURE_FILE);
  const names = [...new Set(files.map((file) => file.replace(/\.(yaml|flows)$/, "")))].sort();
  return names.map((name) => {
    for (const extension of ["yaml", "flows"])
      if (!files.includes(`${name}.${extension}`)) throw new Error(`${directory}: Missing file ${name}.${extension}`);
    const manifest = join(directory, `${name}.yaml`);
    const flowFile = join(directory, `${name}.flows`);
    const { flows, directives } = parseFlows(readFileSync(flowFile, "utf8"), flowFile);
    return {
      name,
      title: parseTitle(readFileSync(manifest, "utf8"), manifest),
      manifests: [join(directory, FIXTURE_FILE), manifest],
      flowFile,
      flows,
      reportsProblems: directives.has("reports-problems"),
      explainOnly: directives.has("explain-only"),
    };
  });
}

/** Formats a flow in flow file syntax, without its verdict. */
export function describeSemanticsFlow(flow: SemanticsFlow): string {
  const from = flow.sourcePort === undefined ? flow.from : `${flow.from}:${flow.sourcePort}`;
  const family = flow.ipVersion === undefined ? "" : ` v${flow.ipVersion}`;
  return `${from} -> ${flow.to} ${flow.protocol}/${flow.port}${family}`;
}
