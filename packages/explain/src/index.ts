export { FlowError } from "./errors.ts";
export { explainFlow } from "./flow/explain-flow.ts";
export { type KnownEnds, knownEnds } from "./flow/known-ends.ts";
export { type FlowText, parseFlow } from "./flow/parse-flow.ts";
export { targetsOf } from "./flow/service-backends.ts";
export { Explainer, type ExplainerOptions } from "./flow/explainer.ts";
export type { FailsafePorts } from "./flow/failsafe.ts";
export type {
  ExplainStep,
  Flow,
  FlowEnd,
  FlowVerdict,
  HostVerdict,
  Outcome,
  SideVerdict,
} from "./flow/flow.ts";
export { resolveFlow } from "./flow/packet.ts";
