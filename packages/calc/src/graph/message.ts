import type { DatastoreNotReady, ToDataplane } from "@bulrush/proto";

/** An output message of the graph. The agent handles DatastoreNotReady itself and does not pass it to the dataplane. */
export type CalcMessage = ToDataplane | DatastoreNotReady;

/** The message that creates or replaces an object of a kind, such as `RouteUpdate` for "Route". */
export type UpdateOf<Kind extends string> = Extract<ToDataplane, { readonly msg: `${Kind}Update` }>;
export type RemoveOf<Kind extends string> = Extract<ToDataplane, { readonly msg: `${Kind}Remove` }>;
