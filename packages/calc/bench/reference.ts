import { readFileSync } from "node:fs";
import type { ReferenceFigure } from "./figure.ts";
import type { Outputs } from "./outputs.ts";
import type { SnapshotSize } from "./snapshot.ts";

export interface LoadFigures {
  readonly cpu: ReferenceFigure;
  readonly heap: ReferenceFigure;
}

/** Calico's benchmark results and their provenance. */
export interface CalcReference {
  readonly provenance: string;
  /** CPU time of the `objects` calibration task on the machine where Calico was measured. */
  readonly calibrationObjectsMs: number;
  readonly snapshots: readonly (LoadFigures & {
    readonly name: string;
    readonly size: SnapshotSize;
    readonly outputs: Partial<Outputs>;
  })[];
  readonly isolatedCustomers: readonly (LoadFigures & { readonly customers: number })[];
  readonly kubernetes: LoadFigures & { readonly provenance: string };
  readonly resident: ReferenceFigure;
  /** Microseconds per update, keyed by operation name. */
  readonly tagSteadyState: Readonly<Record<string, ReferenceFigure>>;
  readonly customerSteadyState: Readonly<Record<string, ReferenceFigure>>;
  readonly selector: { readonly parse: ReferenceFigure; readonly evaluate: ReferenceFigure };
}

/** Reads Calico's benchmark results from reference.json on every call. */
export function calcReference(): CalcReference {
  return JSON.parse(readFileSync(new URL("reference.json", import.meta.url), "utf8")) as CalcReference;
}
