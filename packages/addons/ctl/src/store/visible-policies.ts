import { pushAll } from "@bulrush/base";
import { type DatastoreWriter, listStoredPolicies, type StoredResource } from "@bulrush/datastore";
import { KIND_BY_KEY, POLICY_KINDS, type PolicyKind } from "@bulrush/model";
import type { Arguments } from "../cli/command.ts";
import type { CommandIo } from "../cli/io.ts";
import { reportNotes } from "../cli/report.ts";
import { Access, isForbidden, unreadText } from "../cluster/access.ts";
import { selectedNamespace } from "../cluster/connection.ts";

/**
 * Like `listStoredPolicies`, but if that is forbidden, lists what the user may in the selected namespace, and says so.
 *
 * @throws CtlError CTL_INPUT if the user may not list the Kubernetes NetworkPolicies there.
 */
export async function listVisiblePolicies(
  writer: DatastoreWriter,
  args: Arguments,
  io: CommandIo,
  signal: AbortSignal,
  includeKind: (kind: PolicyKind) => boolean = () => true,
  namespace?: string,
): Promise<readonly StoredResource[]> {
  try {
    return await listStoredPolicies(writer, signal, includeKind, namespace);
  } catch (error) {
    if (!isForbidden(error)) throw error;
  }
  const access = new Access([await selectedNamespace(args, io)]);
  const found: StoredResource[] = [];
  for (const kind of (Object.keys(POLICY_KINDS) as PolicyKind[]).filter(includeKind))
    pushAll(found, await access.listStored(writer, KIND_BY_KEY[kind], signal));
  if (access.unread) await reportNotes([`Other policies are left out: ${unreadText(access.unread)}`], io);
  return found.filter(({ resource }) => namespace === undefined || resource.metadata.namespace === namespace);
}
