export { CertificateAuthority, type Identity, type IdentityOptions } from "./certificates.ts";
export { FaultProxy } from "./fault-proxy.ts";
export { assertGolden, tempDirectory } from "./files.ts";
export { freePorts } from "./free-ports.ts";
export { tryLock } from "./lock.ts";
export { ManualClock } from "./manual-clock.ts";
export {
  isInsideKernelTests,
  kernelTests,
  otherNamespace,
  skipWithoutDscp,
  skipWithoutNamespaces,
} from "./namespaces.ts";
export { Choices, IS_LONG, restartTestRandom, SEED, testRandom } from "./random.ts";
export { type RecordingLogger, recordingLogger } from "./recording-logger.ts";
export { gobStructDefinition } from "./gob.ts";
export { runReadme } from "./run-readme.ts";
export { type Check, waitFor, type WaitOptions } from "./wait-for.ts";
export { SAVED_FORMS } from "./saved-forms.ts";
