/** The certificates and the tokens that the chart's hooks create in the cluster, so that no render contains them. */
import { randomBytes } from "node:crypto";
import { sleep, systemClock } from "@bulrush/base";
import { docsLink } from "@bulrush/base/docs";
import { AppsV1Api, CoreV1Api, PatchStrategy, setHeaderOptions, type V1ObjectMeta } from "@kubernetes/client-node";
import type { CommandIo } from "../cli/io.ts";
import { kubernetesSettings, request } from "../cluster/connection.ts";
import { inputError } from "../errors.ts";
import { createAuthority, isIssued } from "./certificates.ts";
import { connect, HOOK_FIELD_MANAGER, requestIfFound } from "./kubernetes.ts";
import { registerWebhooks, type WebhookCredentials } from "./register-webhooks.ts";
import { type Files, finishRotation, type Rotation, startRotation } from "./rotation.ts";

/** Objects that are replaced together. */
export type SecretGroup =
  | "certificates"
  | "webhook-certificate"
  | "webhook-token"
  | "manager-certificate"
  | "manager-webhook-certificate"
  | "manager-webhook-token";

export interface SecretOptions {
  readonly groups: readonly SecretGroup[];
  readonly namespace: string;
  /** The common names of Typha's and the agents' certificates. */
  readonly typhaName: string;
  readonly nodeName: string;
}

interface Group {
  /** The names of the objects. The two functions list their files in this order. */
  readonly names: readonly string[];
  /** Completes "To use your own, ...". */
  readonly howToProvide: string;
  /** Whether objects that the user provides are kept unchecked. They may have intermediate CAs, or be in a rotation. */
  readonly mayBeProvided?: boolean;
  isUsable(files: readonly (Files | undefined)[], nowMs: number): boolean;
  generate(nowMs: number): Promise<Files[]>;
}

const TYPHA_CA = "typha-ca";
const MANAGER_CA = "bulrush-manager-ca";
const MANAGER_NAME = "bulrush-manager";
/** `secrets` is the prefix of the Secrets' names, and the certificate's common name. */
const TYPHA_WEBHOOK = {
  service: "calico-typha",
  verb: "validate",
  secrets: "typha-webhook",
  values: "webhook.caBundle and webhook.token",
} as const;
const MANAGER_WEBHOOK = {
  service: "bulrush-manager",
  verb: "advise",
  secrets: "bulrush-manager-webhook",
  values: "manager.webhookCaBundle and manager.webhookToken",
} as const;
type WebhookServer = typeof TYPHA_WEBHOOK | typeof MANAGER_WEBHOOK;
const NAME_LABEL = "app.kubernetes.io/name";
/** cert-manager sets this on the Secrets that it maintains, and would undo a write to them. */
const CERT_MANAGER_ANNOTATION = "cert-manager.io/certificate-name";
/** The ServiceAccount that owns the objects. Unlike a workload, it is never deleted to be restarted or replaced. */
const OWNER = "bulrush-typha";
/**
 * A kubelet updates a pod's files within 90 s, and Typha rereads them every 10 s. A hook waits twice, which must fit in
 * Helm's default timeout of five minutes.
 */
const SETTLE_MS = 105_000;

function groupsOf({ namespace, typhaName, nodeName }: SecretOptions): Record<SecretGroup, Group> {
  return {
    certificates: {
      names: [TYPHA_CA, "typha-certs", "node-certs"],
      howToProvide: "set certs.from=existing",
      isUsable: ([ca, typha, node], nowMs) =>
        isIssued(typha, typhaName, ca?.["caBundle"], nowMs) && isIssued(node, nodeName, ca?.["caBundle"], nowMs),
      async generate(nowMs) {
        const ca = await createAuthority("bulrush-ca", nowMs);
        return [{ caBundle: ca.certificate }, await ca.issue(typhaName), await ca.issue(nodeName)];
      },
    },
    // A CA of its own can be added to a running cluster, and no client of Typha trusts it.
    "manager-certificate": {
      names: [MANAGER_CA, "bulrush-manager-certs"],
      howToProvide: `provide both the ConfigMap ${MANAGER_CA} and the Secret bulrush-manager-certs`,
      mayBeProvided: true,
      isUsable: ([ca, manager], nowMs) => isIssued(manager, MANAGER_NAME, ca?.["caBundle"], nowMs),
      async generate(nowMs) {
        const ca = await createAuthority(MANAGER_CA, nowMs);
        return [{ caBundle: ca.certificate }, await ca.issue(MANAGER_NAME)];
      },
    },
    "webhook-certificate": webhookCertificate(TYPHA_WEBHOOK, namespace),
    "webhook-token": webhookToken(TYPHA_WEBHOOK),
    "manager-webhook-certificate": webhookCertificate(MANAGER_WEBHOOK, namespace),
    "manager-webhook-token": webhookToken(MANAGER_WEBHOOK),
  };
}

function webhookCertificate({ service, secrets, values }: WebhookServer, namespace: string): Group {
  const dnsNames = [`${service}.${namespace}.svc`];
  return {
    names: [`${secrets}-certs`],
    howToProvide: `set ${values}`,
    isUsable: ([files], nowMs) => isIssued(files, secrets, files?.["ca.crt"], nowMs, dnsNames),
    async generate(nowMs) {
      const ca = await createAuthority(`${secrets}-ca`, nowMs);
      return [{ "ca.crt": ca.certificate, ...(await ca.issue(secrets, dnsNames)) }];
    },
  };
}

function webhookToken({ secrets, values }: WebhookServer): Group {
  return {
    names: [`${secrets}-token`],
    howToProvide: `set ${values}`,
    isUsable: ([files]) => Boolean(files?.["token"]),
    generate: () => Promise.resolve([{ token: randomBytes(20).toString("hex") }]),
  };
}

function isConfigMap(name: string): boolean {
  return name === TYPHA_CA || name === MANAGER_CA;
}

/**
 * Keeps each group that is complete, consistent and unexpired, and replaces the others. The CA's key is not stored, so
 * one missing certificate replaces all of its group. A run that was interrupted between two writes is repaired by the
 * next one. While agents run, Typha's certificates are rotated gradually, which {@link registerSecrets} finishes.
 *
 * @throws CtlError if a request fails, or before it would replace an object that Bulrush did not create.
 */
export async function generateSecrets(io: CommandIo, options: SecretOptions): Promise<void> {
  const kube = await connect(kubernetesSettings(io));
  const store = new Store(kube.makeApiClient(CoreV1Api), options.namespace);
  const nowMs = systemClock().nowMs();
  for (const groupName of options.groups) {
    const group = groupsOf(options)[groupName];
    const stored = await Promise.all(group.names.map((name) => store.read(name)));
    const existing = stored.map((object) => object?.files);
    const foreign = group.names.filter((_, i) => stored[i]?.isOwn === false);
    const isProvided = group.mayBeProvided === true && foreign.length === group.names.length;
    const isUsable = isProvided || group.isUsable(existing, nowMs);
    if (!isUsable && foreign.length > 0)
      throw inputError(
        `Cannot replace ${foreign.map((name) => store.describe(name)).join(", ")}, which Bulrush did not create. ` +
          `To use your own, ${group.howToProvide}. Otherwise delete them, after any Certificates that cert-manager issues them for: ` +
          `see ${docsLink("how-to/rotate-certificates.md#change-the-source")}`,
      );
    const mayBeInUse = groupName === "certificates" && foreign.length === 0 && existing[0] !== undefined;
    if (mayBeInUse && (await hasAgents(kube.makeApiClient(AppsV1Api), options.namespace))) {
      const isRotated = await startRotation(rotationOf(io, store, options));
      if (isRotated) continue;
    }
    const wanted = isUsable ? existing : await group.generate(nowMs);
    for (const [i, name] of group.names.entries()) {
      if (!foreign.includes(name)) await store.write(name, wanted[i] ?? {});
      await io.out.write(`${store.describe(name)} ${isUsable ? "unchanged" : "generated"}\n`);
    }
  }
}

async function hasAgents(apps: AppsV1Api, namespace: string): Promise<boolean> {
  const daemonSet = await requestIfFound(
    `get DaemonSet ${namespace}/bulrush-agent`,
    apps.readNamespacedDaemonSet({ namespace, name: "bulrush-agent" }),
  );
  return (daemonSet?.status?.currentNumberScheduled ?? 0) > 0;
}

function rotationOf(io: CommandIo, store: Store, { typhaName, nodeName }: SecretOptions): Rotation {
  const clock = systemClock({ keepAlive: true });
  return {
    authority: TYPHA_CA,
    commonNames: { "typha-certs": typhaName, "node-certs": nodeName },
    nowMs: clock.nowMs(),
    read: async (name) => (await store.read(name))?.files,
    async write(name, files) {
      await store.write(name, files);
      await io.out.write(`${store.describe(name)} updated\n`);
    },
    async settle(what) {
      await io.out.write(`Waiting ${SETTLE_MS / 1000} s for every pod to ${what}\n`);
      await io.out.flush();
      await sleep(clock, SETTLE_MS);
    },
  };
}

/**
 * Makes the release the owner of the generated objects, adds each webhook's CA and token to its registration, and
 * finishes a rotation.
 *
 * @throws CtlError if a request fails or an object is missing.
 */
export async function registerSecrets(io: CommandIo, options: SecretOptions): Promise<void> {
  const { namespace } = options;
  const kube = await connect(kubernetesSettings(io));
  const core = kube.makeApiClient(CoreV1Api);
  const store = new Store(core, namespace);
  const owner = await request(
    `get ServiceAccount ${namespace}/${OWNER}`,
    core.readNamespacedServiceAccount({ namespace, name: OWNER }),
  );
  const ownerReferences = [{ apiVersion: "v1", kind: "ServiceAccount", name: OWNER, uid: owner.metadata?.uid }];
  const generated = new Map<string, Files>();
  for (const name of options.groups.flatMap((group) => groupsOf(options)[group].names)) {
    const stored = await store.read(name);
    if (stored === undefined) throw inputError(`${store.describe(name)} is missing. Run helm upgrade to create it.`);
    if (stored.isOwn) await store.patch(name, { metadata: { ownerReferences } }, PatchStrategy.MergePatch);
    generated.set(name, stored.files);
  }
  const credentials = new Map<string | undefined, WebhookCredentials>();
  for (const { service, verb, secrets } of [TYPHA_WEBHOOK, MANAGER_WEBHOOK]) {
    const ca = generated.get(`${secrets}-certs`)?.["ca.crt"];
    const token = generated.get(`${secrets}-token`)?.["token"];
    if (ca !== undefined || token !== undefined) credentials.set(service, { verb, ca, token });
  }
  if (credentials.size > 0) await registerWebhooks(io, kube, credentials);
  if (options.groups.includes("certificates")) await finishRotation(rotationOf(io, store, options));
}

/** Reads and writes the Secrets and the ConfigMaps of one namespace. Methods throw CtlError if a request fails. */
class Store {
  readonly #core: CoreV1Api;
  readonly #namespace: string;

  constructor(core: CoreV1Api, namespace: string) {
    this.#core = core;
    this.#namespace = namespace;
  }

  describe(name: string): string {
    return `${isConfigMap(name) ? "ConfigMap" : "Secret"} ${this.#namespace}/${name}`;
  }

  /** `isOwn` is true if the chart or its hook created the object, and cert-manager has not taken it over. */
  async read(name: string): Promise<{ readonly files: Files; readonly isOwn: boolean } | undefined> {
    const id = { namespace: this.#namespace, name };
    const object = await requestIfFound<{ metadata?: V1ObjectMeta; data?: Files }>(
      `get ${this.describe(name)}`,
      isConfigMap(name) ? this.#core.readNamespacedConfigMap(id) : this.#core.readNamespacedSecret(id),
    );
    if (object === undefined) return undefined;
    const { data = {}, metadata } = object;
    return {
      files: isConfigMap(name) ? data : mapValues(data, atob),
      isOwn: metadata?.labels?.[NAME_LABEL] === "bulrush" && !metadata.annotations?.[CERT_MANAGER_ANNOTATION],
    };
  }

  /** Uses server-side apply, because RBAC can restrict its creations by name, unlike those of a POST. */
  write(name: string, files: Files): Promise<void> {
    // Argo CD would prune an object with the release's instance label. The annotation keeps Helm from deleting an
    // object that the previous revision rendered from its values.
    const metadata = { name, labels: { [NAME_LABEL]: "bulrush" }, annotations: { "helm.sh/resource-policy": "keep" } };
    const object = isConfigMap(name)
      ? { kind: "ConfigMap", data: files }
      : { kind: "Secret", type: "tls.crt" in files ? "kubernetes.io/tls" : "Opaque", data: mapValues(files, btoa) };
    return this.patch(name, { apiVersion: "v1", metadata, ...object }, PatchStrategy.ServerSideApply);
  }

  async patch(name: string, body: object, strategy: PatchStrategy): Promise<void> {
    const force = strategy === PatchStrategy.ServerSideApply && { force: true };
    const patch = { namespace: this.#namespace, name, body, fieldManager: HOOK_FIELD_MANAGER, ...force };
    const headers = setHeaderOptions("Content-Type", strategy);
    await request<unknown>(
      `write ${this.describe(name)}`,
      isConfigMap(name)
        ? this.#core.patchNamespacedConfigMap(patch, headers)
        : this.#core.patchNamespacedSecret(patch, headers),
    );
  }
}

function mapValues(files: Files, convert: (text: string) => string): Files {
  return Object.fromEntries(Object.entries(files).map(([name, text]) => [name, convert(text)]));
}
