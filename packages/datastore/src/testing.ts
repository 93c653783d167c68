/** What tests of this and other packages share: `@bulrush/datastore/testing`. Not for programs. */
export {
  COMPLIANCE_SETUP,
  type ComplianceServer,
  type ComplianceSetup,
  driverCompliance,
} from "./drivers/kubernetes/testing/driver-compliance.ts";
export { type WriterServer, writerCompliance } from "./drivers/kubernetes/testing/writer-compliance.ts";
export { FakeApiServer, type Fault, type SeenRequest, status } from "./drivers/kubernetes/testing/fake-api-server.ts";
export type { StoredObject } from "./drivers/kubernetes/testing/fake-objects.ts";
export { type MemoryWriter, memoryWriter } from "./testing/memory-writer.ts";
