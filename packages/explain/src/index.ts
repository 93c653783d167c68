export { FlowError } from "./errors.ts";
export { explainFlow, type ExplainDetails } from "./flow/explain-flow.ts";
export { type KnownEnds, knownEnds } from "./flow/known-ends.ts";
export { type FlowText, parseFlow } from "./flow/parse-flow.ts";
export { targetsOf } from "./flow/service-backends.ts";
export { Explainer, type ExplainerOptions } from "./flow/explainer.ts";
export type { FailsafePort, FailsafePorts } from "./flow/failsafe.ts";
export type {
  Decision,
  ExplainStep,
  Flow,
  FlowEnd,
  FlowVerdict,
  HostVerdict,
  Outcome,
  SideVerdict,
  StepOutcome,
  UnselectedPolicy,
} from "./flow/flow.ts";
export { resolveFlow } from "./flow/packet.ts";
