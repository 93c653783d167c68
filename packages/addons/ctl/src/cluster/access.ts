/** A tenant may list a kind only in its own namespaces, or not at all. This module reads that much, and tracks the rest. */
import { CodedError, formatList, messageOf, pushAll } from "@bulrush/base";
import { docsLink } from "@bulrush/base/docs";
import { type DatastoreWriter, listStored, type StoredResource } from "@bulrush/datastore";
import { CALICO_V3, type KindInfo } from "@bulrush/model";
import type { CommandIo } from "../cli/io.ts";
import { inputError } from "../errors.ts";
import { kubernetesSettings, openKube, request } from "./connection.ts";

export const TENANT_GUIDE: string = docsLink("how-to/adopt-policy.md#give-a-team-access-to-its-namespace");
/** Distinguishes the kind from Kubernetes' NetworkPolicy in {@link Unread.kinds}. */
export const CALICO_POLICY = "Calico NetworkPolicy";
/** Without these kinds, nothing can be said about a namespace. */
const REQUIRED_KINDS = ["NetworkPolicy", "Pod"];

/** The part of a cluster that the user may not read. */
export interface Unread {
  /** The kinds of which nothing could be listed, sorted. */
  readonly kinds: readonly string[];
  /** The only namespaces whose pods and policies were listed. Undefined if all were. */
  readonly outside: readonly string[] | undefined;
}

/** Lists kinds in all namespaces, or else in the namespaces that a command concerns. */
export class Access {
  readonly #namespaces: Set<string>;
  readonly #unreadKinds = new Set<string>();
  #isConfined = false;

  /** @param namespaces Must not be empty. Those whose pods or NetworkPolicies the user may not list are dropped. */
  constructor(namespaces: readonly string[]) {
    this.#namespaces = new Set(namespaces);
  }

  /** What the lists so far have left out, or undefined if nothing. */
  get unread(): Unread | undefined {
    if (!this.#isConfined && this.#unreadKinds.size === 0) return undefined;
    return { kinds: [...this.#unreadKinds].sort(), outside: this.#isConfined ? [...this.#namespaces] : undefined };
  }

  /**
   * Returns the objects of a kind that the user may read.
   *
   * @param list Lists one namespace, or all without an argument.
   * @throws CtlError CTL_INPUT, naming the right, if no namespace remains. Passes on every error but a 403.
   */
  async list<T>(kind: string, list: (namespace?: string) => Promise<readonly T[]>): Promise<readonly T[]> {
    const all = await list().catch(ignoreForbidden);
    if (all !== undefined) return all;
    const isRequired = REQUIRED_KINDS.includes(kind);
    const found: T[] = [];
    let wasListed = false;
    for (const namespace of this.#namespaces) {
      try {
        pushAll(found, await list(namespace));
        wasListed = true;
      } catch (error) {
        ignoreForbidden(error);
        if (!isRequired) continue;
        this.#namespaces.delete(namespace);
        if (this.#namespaces.size === 0)
          throw inputError(`${messageOf(error)}. Select your namespace with -n, or see ${TENANT_GUIDE}`, error);
      }
    }
    if (wasListed) this.#isConfined = true;
    else this.#unreadKinds.add(kind);
    return found;
  }

  /** Like {@link list}, for a kind of the datastore. A kind that it does not serve is empty. */
  async listStored(writer: DatastoreWriter, type: KindInfo, signal: AbortSignal): Promise<readonly StoredResource[]> {
    const { apiVersion, kind } = type;
    const name = kindName(type);
    const list = async (namespace?: string): Promise<readonly StoredResource[]> => {
      if (kind !== "Namespace" || namespace === undefined)
        return listStored(writer, [type], namespace, signal, true, new Set());
      // A RoleBinding lets a user get its Namespace, but not list it.
      const stored = await writer.get({ apiVersion, kind, namespace: "", name: namespace }, signal);
      return stored === undefined ? [] : [stored];
    };
    if (type.namespaced || kind === "Namespace") return this.list(name, list);
    const all = await list().catch(ignoreForbidden);
    if (all === undefined) this.#unreadKinds.add(name);
    return all ?? [];
  }
}

/** Returns the name of a kind in {@link Unread.kinds}. */
export function kindName({ apiVersion, kind }: { readonly apiVersion: string; readonly kind: string }): string {
  return apiVersion === CALICO_V3 && kind === "NetworkPolicy" ? CALICO_POLICY : kind;
}

/** Returns "you may not list namespaces other than shop, or GlobalNetworkPolicy, ...", with enforced policies first. */
export function unreadText({ kinds, outside }: Unread): string {
  const policies = kinds.filter((kind) => kind.endsWith("Policy") && !kind.startsWith("Staged"));
  const ordered = [...new Set([...policies, ...kinds])];
  const parts = [
    ...(outside === undefined ? [] : [`namespaces other than ${formatList(outside)}`]),
    ...(kinds.length === 0 ? [] : [`the kinds ${formatList(ordered, Math.max(policies.length, 3))}`]),
  ];
  return `you may not list ${parts.join(", or ")}`;
}

/** Returns the warning for a result that was computed without a part of the cluster, if it was. */
export function unreadWarnings(unread: Unread | undefined): string[] {
  return unread === undefined ? [] : [`The effect of the rest of the cluster is unknown: ${unreadText(unread)}`];
}

/** Asks the API server whether the user may create Calico NetworkPolicies in a namespace, in either API group. */
export async function mayWriteCalicoPolicies(namespace: string, io: CommandIo): Promise<boolean> {
  const transport = await openKube(kubernetesSettings(io));
  for (const group of ["crd.projectcalico.org", "projectcalico.org"]) {
    const resourceAttributes = { verb: "create", group, resource: "networkpolicies", namespace };
    const response = transport.fetch({
      op: "Create SelfSubjectAccessReview",
      method: "POST",
      path: "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews",
      body: JSON.stringify({ spec: { resourceAttributes } }),
    });
    const { status } = (await request("review your permissions", response)) as { status: { allowed: boolean } };
    if (status.allowed) return true;
  }
  return false;
}

/** Returns the HTTP status of the API server's response that caused an error, if one did. */
export function apiStatusOf(error: unknown): number | undefined {
  const status = error instanceof CodedError ? error.data["status"] : undefined;
  if (typeof status === "number") return status;
  return error instanceof Error ? apiStatusOf(error.cause) : undefined;
}

export function isForbidden(error: unknown): boolean {
  return apiStatusOf(error) === 403;
}

function ignoreForbidden(error: unknown): undefined {
  if (!isForbidden(error)) throw error;
}
