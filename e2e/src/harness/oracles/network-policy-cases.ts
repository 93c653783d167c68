import { readFileSync } from "node:fs";
import { join } from "node:path";
import type { Resource } from "@bulrush/model";
import type { Cell } from "../lab/cells.ts";
import { REPOSITORY } from "../paths.ts";

/** A change to the cluster, in the case file's format: an object whose only key is the action's name. */
export type OracleAction =
  | { readonly CreatePolicy: { readonly Policy: Resource } }
  | { readonly UpdatePolicy: { readonly Policy: Resource } }
  | { readonly DeletePolicy: { readonly Namespace: string; readonly Name: string } }
  | { readonly CreateNamespace: { readonly Namespace: string; readonly Labels: Labels } }
  | { readonly SetNamespaceLabels: { readonly Namespace: string; readonly Labels: Labels } }
  | { readonly DeleteNamespace: { readonly Namespace: string } }
  | { readonly CreatePod: { readonly Namespace: string; readonly Pod: string; readonly Labels: Labels } }
  | { readonly SetPodLabels: { readonly Namespace: string; readonly Pod: string; readonly Labels: Labels } }
  | { readonly DeletePod: { readonly Namespace: string; readonly Pod: string } };

export type Labels = Readonly<Record<string, string>>;

export interface OracleStep {
  readonly actions: readonly OracleAction[];
  /**
   * Expected reachability, keyed by `PROTOCOL/port` and then by source pod. Each string has one character per
   * destination pod in `order`: "." for allowed and "X" for denied.
   */
  readonly combined: Readonly<Record<string, Readonly<Record<string, string>>>>;
  readonly order: readonly string[];
}

export interface OracleCase {
  readonly description: string;
  readonly tags: readonly string[];
  readonly steps: readonly OracleStep[];
}

/** Loads the 230 NetworkPolicy cases, with the expected verdict for every source, destination, port and protocol. */
export function loadOracleCases(): OracleCase[] {
  const file = join(REPOSITORY, "e2e/testdata/netpol-cases.json");
  return JSON.parse(readFileSync(file, "utf8")) as OracleCase[];
}

/** Returns a step's expected reachability matrix, excluding traffic from a pod to itself. */
export function cellsOf(step: OracleStep): Cell[] {
  const cells: Cell[] = [];
  for (const [service, rows] of Object.entries(step.combined)) {
    const [protocol, port] = service.split("/") as [Cell["protocol"], string];
    for (const [from, row] of Object.entries(rows))
      for (const [i, to] of step.order.entries())
        if (from !== to) cells.push({ from, to, protocol, port: Number(port), connects: row[i] === "." });
  }
  return cells;
}
