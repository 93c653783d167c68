import type { DatastoreNotReady, ToDataplane } from "@bulrush/proto";

/** An output message of the graph. The agent handles DatastoreNotReady itself and does not pass it to the dataplane. */
export type CalcMessage = ToDataplane | DatastoreNotReady;
