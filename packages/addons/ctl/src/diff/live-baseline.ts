import type { Repository } from "@bulrush/analysis/repository";
import { resourceIdOf } from "@bulrush/convert";
import { objectName } from "@bulrush/model";
import type { Arguments } from "../cli/command.ts";
import type { CommandIo } from "../cli/io.ts";
import { reportWarnings } from "../cli/report.ts";
import { kindName, unreadText, unreadWarnings } from "../cluster/access.ts";
import { inputError } from "../errors.ts";
import type { EvaluatedState } from "../input/cluster-state.ts";
import { readLiveState } from "../input/live-state.ts";

/**
 * Reads the baseline of `diff --live`: the whole cluster, or else the namespaces that the change writes to.
 *
 * @throws CtlError CTL_INPUT if the user may not read the stored version of a resource of the change.
 */
export async function readLiveBaseline(
  change: readonly Repository[],
  args: Arguments,
  io: CommandIo,
): Promise<EvaluatedState> {
  const ids = change.flatMap(({ resources }) => resources.map(({ resource }) => resourceIdOf(resource)));
  const namespaceOf = ({ kind, name, namespace }: (typeof ids)[number]): string =>
    kind === "Namespace" ? name : namespace;
  // These options change objects that the manifests do not name.
  const needsAll = args.has("prune") || args.has("enforce-staged");
  const namespaces = needsAll ? [] : ids.map(namespaceOf).filter((namespace) => namespace !== "");
  const state = await readLiveState(io, { namespaces });
  const { unread } = state;
  if (unread === undefined) return state;
  const hidden = ids.find(
    (id) => unread.kinds.includes(kindName(id)) || unread.outside?.includes(namespaceOf(id)) === false,
  );
  if (hidden !== undefined) throw inputError(`Cannot compare ${objectName(hidden)}: ${unreadText(unread)}`);
  // Without this option, the comparison is reported as incomplete instead.
  if (args.has("recorded-only")) await reportWarnings(unreadWarnings(unread), io);
  return state;
}
