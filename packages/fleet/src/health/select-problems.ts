/** A large fleet can have more problems than anyone can read. This module chooses the ones to list. */
import { compareStrings, printable } from "@bulrush/base";
import type { FleetProblem } from "@bulrush/proto/admin";

/** Limit per kind, so that one tenant's invalid objects cannot hide a missing agent. */
const MAX_PROBLEMS_PER_KIND = 50;
/** Problems listed for the fleet, errors first. The rest are only counted. */
const MAX_PROBLEMS = 500;

/**
 * Bounds the list, errors first, and escapes the text that agents and tenants control. The cut is by rank within each
 * kind, so that every kind keeps its first problems.
 */
export function selectProblems(all: readonly FleetProblem[]): FleetProblem[] {
  const byKind = Map.groupBy(all, ({ severity, kind }) => `${severity} ${kind}`);
  const candidates: { problem: FleetProblem; rank: number; position: number }[] = [];
  for (const group of byKind.values()) {
    const firstOfKind = group.slice(0, MAX_PROBLEMS_PER_KIND);
    for (const [rank, problem] of firstOfKind.entries())
      candidates.push({ problem, rank, position: candidates.length });
  }
  candidates.sort((a, b) => errorsFirst(a.problem, b.problem) || a.rank - b.rank);
  const selected = candidates.slice(0, MAX_PROBLEMS);
  // Put the problems of each kind together again.
  selected.sort((a, b) => errorsFirst(a.problem, b.problem) || a.position - b.position);
  return selected.map(({ problem }) => escapeProblem(problem));
}

function errorsFirst(a: FleetProblem, b: FleetProblem): number {
  return compareStrings(a.severity, b.severity);
}

function escapeProblem({ severity, kind, subject, message, remedy }: FleetProblem): FleetProblem {
  return {
    severity,
    kind: printable(kind),
    subject: printable(subject),
    message: printable(message),
    remedy: printable(remedy),
  };
}
