import assert from "node:assert/strict";
import { convertResources } from "@bulrush/convert";
import { applyDefaults, CALICO_CRD_V1, CALICO_V3, type Resource } from "@bulrush/model";
import { hashValue } from "@bulrush/proto";
import type { KubeObject } from "../../harness/kube/kube-admin.ts";
import type { KubeServer } from "../../harness/kube/kube-server.ts";
import type { TyphaProcess } from "../../harness/typha-process.ts";
import { contentsOf } from "../../harness/lab/contents.ts";
import { retryUntilServed, put } from "./crds.ts";
import type { KindCase } from "./objects.ts";

/** Tolerance for comparing timestamps that Typha truncates to whole seconds. */
export const TIMESTAMP_TOLERANCE_MS = 1000;

/** Assertions about a Typha whose Kubernetes datastore is degraded. Each `expect` method waits for its condition. */
export class DegradedCluster {
  readonly #kube: KubeServer;
  readonly #typha: TyphaProcess;
  /** Version most recently written to the valid test objects. */
  version = 0;
  changes = 0;

  constructor(kube: KubeServer, typha: TyphaProcess) {
    this.#kube = kube;
    this.#typha = typha;
  }

  /** Updates one valid test resource per kind. Returns the milliseconds that Typha took to deliver all the updates. */
  async expectUpdates(description: string, cases: readonly KindCase[]): Promise<number> {
    const { state } = this.#typha;
    const version = ++this.version;
    const before = cases.map(({ validPath }) => JSON.stringify(state.get(validPath)));
    const startMs = performance.now();
    for (const kindCase of cases) await retryUntilServed(() => put(this.#kube.admin, kindCase.valid(version)));
    await this.#typha.until(`${description}: updates of all ${cases.length} kinds are delivered`, () => {
      const pending = cases.filter(
        ({ validPath }, i) => (JSON.stringify(state.get(validPath)) ?? before[i]) === before[i],
      );
      assert.deepEqual(
        pending.map(({ kind }) => kind),
        [],
      );
    });
    this.changes += cases.length;
    return Math.round(performance.now() - startMs);
  }

  /** Waits until Typha's readiness has the expected value and its text matches every pattern. Returns the text. */
  async expectReadiness(
    description: string,
    expected: { readonly ready: boolean; readonly patterns: readonly RegExp[] },
  ): Promise<string> {
    let lastText = "";
    await this.#typha.until(description, async () => {
      const { ready, text } = await this.#typha.readiness();
      lastText = text;
      for (const pattern of expected.patterns) assert.match(text, pattern);
      assert.equal(ready, expected.ready, text);
    });
    return lastText;
  }

  /** Waits until Typha's readiness text no longer matches `pattern`. */
  async expectReadinessWithout(description: string, pattern: RegExp): Promise<void> {
    await this.#typha.until(description, async () => {
      assert.doesNotMatch((await this.#typha.readiness()).text, pattern);
    });
  }

  /**
   * Returns the kinds that the metrics report as degraded with this error code, with start times in Unix milliseconds.
   */
  async degradedKinds(code: string): Promise<ReadonlyMap<string, number>> {
    const lines = await this.#typha.metrics('bulrush_typha_kind_degraded_since_timestamp_seconds{syncer="felix"');
    const found = lines.map((line) => /kind="(\w+)",code="(\w+)"\} (\S+)/.exec(line) ?? []);
    return new Map(
      found.flatMap(([, kind = "", lineCode, seconds]) => (lineCode === code ? [[kind, Number(seconds) * 1000]] : [])),
    );
  }

  /** Returns "KIND COUNT" for each kind that has invalid objects according to Typha's metrics. */
  async invalidCounts(): Promise<readonly string[]> {
    const lines = await this.#typha.metrics('bulrush_typha_invalid_objects{syncer="felix"');
    return lines.flatMap((line) => {
      const [, kind = "", count] = /kind="(\w+)"\} (\d+)/.exec(line) ?? [];
      return Number(count) > 0 ? [`${kind} ${count}`] : [];
    });
  }

  /**
   * Waits until Typha's metrics count exactly the invalid objects in `cases`, and until its readiness text and status
   * API name each of them.
   */
  async expectInvalidReported(cases: readonly KindCase[], notBeforeMs: number): Promise<void> {
    await this.#typha.until("the invalid objects are reported", async () => {
      assert.deepEqual([...(await this.invalidCounts())].sort(), cases.map(({ kind }) => `${kind} 1`).sort());
      const { text } = await this.#typha.readiness();
      const { problems } = await this.#typha.status();
      for (const { kind, invalid } of cases) {
        const name = nameOf(invalid);
        const [, since = ""] = new RegExp(`1 invalid ${kind} object \\(since (\\S+)\\): ${name}:`).exec(text) ?? [];
        assert.ok(
          Date.parse(since) >= notBeforeMs - TIMESTAMP_TOLERANCE_MS && Date.parse(since) <= Date.now(),
          `${kind}: ${text}`,
        );
        assert.ok(
          problems.some((line) => line.startsWith(`${name}: `) && / \(since \S+Z\)$/.test(line)),
          `${name}: ${problems.join("\n")}`,
        );
      }
    });
  }

  /**
   * Waits until the felix syncer has logged `message` for `kind` one to three times, with a reason and a start time.
   */
  async expectLog(message: string, kind: string): Promise<void> {
    await this.#typha.until(`the status of ${kind} is logged`, () => {
      const lines = this.#typha.log().filter((line) => line["syncer"] === "felix" && line["kind"] === kind);
      const found = lines.filter((line) => line["msg"] === message);
      assert.ok(
        found.length >= 1 && found.length <= 3,
        `Expected 1 to 3 "${message}" log lines, found ${found.length}`,
      );
      for (const { reason, since } of found) {
        assert.ok(typeof reason === "string" && reason !== "");
        assert.ok(!Number.isNaN(Date.parse(String(since))));
      }
    });
  }

  /** Waits until Typha has logged both the detection and the fix of each invalid object. */
  async expectInvalidLogged(cases: readonly KindCase[]): Promise<void> {
    await this.#typha.until("the invalid objects are logged", () => {
      const lines = this.#typha.log();
      const invalidLines = lines.filter((line) => line["msg"] === "Invalid resource in the datastore");
      const fixedLines = lines.filter((line) => line["msg"] === "Invalid resource was fixed or deleted");
      for (const { kind, invalid } of cases) {
        const name = nameOf(invalid);
        assert.ok(
          invalidLines.some((line) => String(line["problem"]).startsWith(`${name}: `)),
          `${name} was not logged as invalid`,
        );
        assert.ok(
          fixedLines.some((line) => line["kind"] === kind),
          `${name} was not logged as fixed`,
        );
      }
    });
  }

  /** Waits until the value that Typha serves at each path equals the result of converting the object directly. */
  async expectValues(
    description: string,
    objects: readonly (readonly [object: KubeObject, path: string])[],
  ): Promise<void> {
    const resources = objects.map(([object]) => {
      const isCalico = object.apiVersion === CALICO_CRD_V1;
      return applyDefaults({ ...object, ...(isCalico && { apiVersion: CALICO_V3 }) } as unknown as Resource);
    });
    const { updates } = convertResources(resources);
    const expected = new Map(updates.map(({ path, value }) => [path, value]));
    await this.#typha.until(description, () => {
      for (const [, path] of objects) {
        const value = this.#typha.state.get(path);
        assert.ok(value !== undefined, `missing ${path}`);
        const isSame = hashValue(path, contentsOf(value)) === hashValue(path, contentsOf(expected.get(path)));
        assert.ok(isSame, `${path} is ${JSON.stringify(value)}, expected ${JSON.stringify(expected.get(path))}`);
      }
    });
  }
}

/** Formats an object as Typha's problem reports do: "Kind namespace/name". */
function nameOf({ kind, metadata: { namespace, name = "" } }: KubeObject): string {
  return `${kind} ${namespace === undefined ? "" : `${namespace}/`}${name}`;
}
