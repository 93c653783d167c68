/** The entry point `@bulrush/agent/testing`, with which a benchmark uploads flows as the agent does. */
export { FlowUploader } from "../flows/flow-uploader.ts";
export { ManagerClient } from "../flows/manager-client.ts";
export { Spool } from "../flows/spool.ts";
