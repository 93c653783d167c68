import type { TypedKubeClient } from "@bulrush/kube/typed-client";
import {
  AdmissionregistrationV1Api,
  PatchStrategy,
  setHeaderOptions,
  type V1ValidatingWebhookConfiguration,
} from "@kubernetes/client-node";
import type { CommandIo } from "../cli/io.ts";
import { request } from "../cluster/connection.ts";
import { HOOK_FIELD_MANAGER, requestIfFound } from "./kubernetes.ts";

const NAME = "bulrush";

/** What the hook generated for one server. */
export interface WebhookCredentials {
  /** The first segment of the path of the server's validating webhooks. */
  readonly verb: string;
  readonly ca: string | undefined;
  readonly token: string | undefined;
}

interface Registration {
  readonly kind: string;
  /** Replaces the server's `verb`. */
  readonly verb?: string;
  readonly stored: V1ValidatingWebhookConfiguration;
  readonly patch: (body: object, strategy: PatchStrategy) => Promise<V1ValidatingWebhookConfiguration>;
}

/** Adds each server's CA and token, by the name of its Service, to its webhooks. @throws CtlError if a request fails. */
export async function registerWebhooks(
  io: CommandIo,
  kube: TypedKubeClient,
  credentials: ReadonlyMap<string | undefined, WebhookCredentials>,
): Promise<void> {
  const api = kube.makeApiClient(AdmissionregistrationV1Api);
  const target = { name: NAME, fieldManager: HOOK_FIELD_MANAGER };
  const as = (strategy: PatchStrategy) => setHeaderOptions("Content-Type", strategy);

  const validating = "ValidatingWebhookConfiguration";
  await register(io, credentials, {
    kind: validating,
    stored: await request(`get ${validating} ${NAME}`, api.readValidatingWebhookConfiguration({ name: NAME })),
    patch: (body, strategy) => api.patchValidatingWebhookConfiguration({ ...target, body }, as(strategy)),
  });

  // The release has this one only while Typha adds the startup taint.
  const mutating = "MutatingWebhookConfiguration";
  const stored = await requestIfFound(`get ${mutating} ${NAME}`, api.readMutatingWebhookConfiguration({ name: NAME }));
  if (stored === undefined) return;
  await register(io, credentials, {
    kind: mutating,
    verb: "taint",
    stored,
    patch: (body, strategy) => api.patchMutatingWebhookConfiguration({ ...target, body }, as(strategy)),
  });
}

async function register(
  io: CommandIo,
  credentials: ReadonlyMap<string | undefined, WebhookCredentials>,
  { kind, verb, stored, patch }: Registration,
): Promise<void> {
  const webhooks = (stored.webhooks ?? []).flatMap(({ name, clientConfig }) => {
    const server = credentials.get(clientConfig.service?.name);
    if (server === undefined) return [];
    const service = server.token && { path: `/${verb ?? server.verb}/${server.token}` };
    return [{ name, clientConfig: { caBundle: server.ca && btoa(server.ca), service } }];
  });
  // The release may have no generated credentials for these webhooks.
  if (webhooks.length === 0) return;
  const operation = `patch ${kind} ${NAME}`;
  const { metadata } = await request(operation, patch({ webhooks }, PatchStrategy.StrategicMergePatch));
  // Give up the fields, or Helm 4's server-side apply would conflict once the values provide a CA or a token.
  const index = metadata?.managedFields?.findIndex(({ manager }) => manager === HOOK_FIELD_MANAGER) ?? -1;
  if (index >= 0) {
    const path = `/metadata/managedFields/${index}`;
    const isOwn = { op: "test", path: `${path}/manager`, value: HOOK_FIELD_MANAGER };
    await request(operation, patch([isOwn, { op: "remove", path }], PatchStrategy.JsonPatch));
  }
  await io.out.write(`${kind} ${NAME} configured\n`);
}
