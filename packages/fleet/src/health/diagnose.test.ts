import assert from "node:assert/strict";
import { test } from "node:test";
import type { FleetProblem, FleetView } from "@bulrush/proto/admin";
import { diagnose, isOutage } from "./diagnose.ts";

/** Parses "SEVERITY KIND SUBJECT". */
function problem(text: string): FleetProblem {
  const [severity, kind = "", subject = ""] = text.split(" ");
  return { severity: severity === "error" ? "error" : "warning", kind, subject, message: "", remedy: "" };
}

function shown(problems: readonly string[], isDown: boolean): string[] {
  const { findings } = diagnose(problems.map(problem), isDown);
  return findings.map(({ severity, kind, subject }) => `${severity} ${kind} ${subject}`);
}

test("an outage shows its cause, and not the manager's symptoms", () => {
  const problems = [
    "error FleetUnknown Typha",
    "error ManagerTaskFailing m",
    "warning UploadFailing m",
    "warning TyphaPodNotReady a",
  ];
  assert.deepEqual(shown(problems, true), ["error TyphaPodNotReady a"]);
});

test("a pending replica does not hide that the user cannot reach the ready ones", () => {
  const problems = ["error FleetUnknown Typha", "warning TyphaPodNotReady a"];
  assert.deepEqual(shown(problems, false), problems);
});

test("a replica's fault explains only that replica's other problems", () => {
  const problems = ["error TyphaUnreachable a", "error TyphaUnreachable b", "warning TyphaPodNotReady a"];
  assert.deepEqual(shown(problems, false), ["error TyphaPodNotReady a", "error TyphaUnreachable b"]);
});

test("no cause hides a node that may not enforce", () => {
  const nodes = [
    "AgentMissing",
    "AgentsUnknown",
    "AgentPodNotReady",
    "AgentInShadowMode",
    "AgentLagging",
    "AgentStarting",
    "UnprotectedPod",
    "NoAgents",
  ];
  const causes = [
    "ClusterInformationMissing",
    "CertificateExpired",
    "TyphaStale",
    "TyphaNotReady",
    "TyphaPodNotReady",
    "ClientsRejected",
    "ManagerNotReady",
  ];
  for (const isDown of [true, false]) {
    const { folded } = diagnose(
      [...nodes, ...causes].map((kind) => problem(`error ${kind} a`)),
      isDown,
    );
    assert.deepEqual(
      folded.filter(({ kind }) => nodes.includes(kind)),
      [],
    );
  }
});

test("isOutage() needs the word of every replica, or of Kubernetes", () => {
  const fleet = (...ready: (boolean | null)[]): Pick<FleetView, "typhas"> =>
    ({
      typhas: ready.map((each) => ({ report: each === null ? null : { status: { ready: each } } })),
    }) as unknown as FleetView;
  assert.deepEqual(
    [isOutage(fleet(false, false)), isOutage(fleet(), 0), isOutage(fleet(false, null), 0)],
    [true, true, true],
  );
  assert.deepEqual(
    [isOutage(fleet()), isOutage(fleet(), 2), isOutage(fleet(false, null)), isOutage(fleet(true), 0)],
    [false, false, false, false],
  );
});
