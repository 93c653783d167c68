/** Test helpers exported as `@bulrush/datastore/testing`. Do not import them from production code. */
export {
  COMPLIANCE_SETUP,
  type ComplianceServer,
  driverCompliance,
} from "../drivers/kubernetes/testing/driver-compliance.ts";
export { writerCompliance, type WriterServer } from "../drivers/kubernetes/testing/writer-compliance.ts";
export { memoryWriter, type MemoryWriter } from "./memory-writer.ts";
export type { Item } from "../api/driver.ts";
export { DATASTORE_ERROR_CODES } from "../api/errors.ts";
export type { EtcdDatastoreConfig } from "../drivers/etcd/etcd-config.ts";
export type { DatastoreLogger } from "../api/logger.ts";
