import { readRegistrations, type Registration, REGISTRATION_KINDS } from "@bulrush/analysis/suggest";
import { pushAll } from "@bulrush/base";
import type { JsonObject } from "@bulrush/model";
import type { CommandIo } from "../cli/io.ts";
import { isForbidden } from "../cluster/access.ts";
import { listCollection } from "../preflight/read-cluster.ts";
import { findDatastore } from "../standalone/find-host.ts";

export interface ListedRegistrations {
  readonly registrations: readonly Registration[];
  /** The resources that the user may not list, such as "apiservices". */
  readonly forbidden: readonly string[];
}

/**
 * Lists the Services that the cluster's API server calls. Another datastore than Kubernetes has none.
 *
 * @throws A coded error if a request fails for another reason than a missing right.
 */
export async function listRegistrations(io: CommandIo): Promise<ListedRegistrations> {
  const registrations: Registration[] = [];
  const forbidden: string[] = [];
  const config = await findDatastore(io);
  if (config.type !== "kubernetes") return { registrations, forbidden };
  for (const { apiVersion, kind } of REGISTRATION_KINDS) {
    const plural = `${kind.toLowerCase()}s`;
    // The objects are not kept, because a cluster's CRDs can have hundreds of megabytes.
    const collect = (object: JsonObject): JsonObject => {
      pushAll(registrations, readRegistrations({ ...object, kind }));
      return {};
    };
    try {
      await listCollection(config, { apiVersion, plural }, collect);
    } catch (error) {
      if (!isForbidden(error)) throw error;
      forbidden.push(plural);
    }
  }
  return { registrations, forbidden };
}
