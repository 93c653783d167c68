import { once } from "node:events";
import { readFileSync } from "node:fs";
import type { IncomingMessage } from "node:http";
import { Agent, request } from "node:https";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { must } from "@bulrush/base";
import { tempDirectory } from "@bulrush/testkit";
import { execa } from "execa";
import { parseAllDocuments } from "yaml";
import type { KubeObject } from "./kube/kube-admin.ts";
import { REPOSITORY } from "./paths.ts";
import type { Env } from "./program.ts";

interface Review {
  readonly allowed: boolean;
  readonly status?: { readonly message: string };
  readonly warnings: readonly string[];
}

export interface Webhook {
  readonly directory: string;
  readonly registration: KubeObject;
  /** The registration, and the binding that lets the manager restore policies. */
  readonly objects: readonly KubeObject[];
  /** The settings with which Typha serves the webhook. */
  readonly env: Env;
  /** Those with which the manager serves its own. */
  readonly managerEnv: Env;
  /** Sends `body` to Typha, or to the manager if the path starts with /advise. Declares `length` bytes. */
  post(body: string, path?: string, length?: number): Promise<{ status: number | undefined; body: string }>;
  /** Asks Typha, or with "advise" the manager, about a creation. `fields` are added to the request. */
  review(object: Pick<KubeObject, "metadata">, hook?: "validate" | "advise", fields?: object): Promise<Review>;
}

/** Returns the settings with which a program serves its webhook from a directory that has tls.crt, tls.key and token. */
function webhookEnv(program: "TYPHA" | "MANAGER", directory: string, port: number): Env {
  return {
    [`${program}_WEBHOOKPORT`]: String(port),
    [`${program}_WEBHOOKCERTFILE`]: join(directory, "tls.crt"),
    [`${program}_WEBHOOKKEYFILE`]: join(directory, "tls.key"),
    [`${program}_WEBHOOKTOKENFILE`]: join(directory, "token"),
  };
}

/** Follows the documented recipe for a Typha outside a cluster. Also returns a client of the webhook. */
export async function prepareWebhook(port: number, managerPort = 5476, host = "127.0.0.1"): Promise<Webhook> {
  const directory = tempDirectory();
  const script = join(REPOSITORY, "deploy/certificates/make-webhook.sh");
  const objects = parseAllDocuments(
    (await execa(script, [`${host}:${port}`, directory, `${host}:${managerPort}`])).stdout,
  ).map((document) => document.toJS() as KubeObject);
  const registration = must(
    objects.find(({ kind }) => kind === "ValidatingWebhookConfiguration"),
    "the registration",
  );
  const read = (name: string): string => readFileSync(join(directory, name), "utf8");
  const agent = new Agent({ keepAlive: true, maxSockets: 64, ca: [read("tls.crt"), read("manager/tls.crt")] });
  const tokens = { validate: read("token"), advise: read("manager/token") };

  async function post(body: string, path = `/validate/${tokens.validate}`, length = Buffer.byteLength(body)) {
    const headers = { "content-type": "application/json", "content-length": length };
    const sent = request(`https://${host}:${path.startsWith("/advise") ? managerPort : port}${path}`, {
      method: "POST",
      agent,
      headers,
    }).end(body);
    const [response] = (await once(sent, "response")) as [IncomingMessage];
    return { status: response.statusCode, body: await text(response) };
  }

  async function review(
    object: Pick<KubeObject, "metadata">,
    hook: keyof typeof tokens = "validate",
    fields = {},
  ): Promise<Review> {
    const { status, body } = await post(
      JSON.stringify({ request: { uid: "1", namespace: object.metadata.namespace, ...fields, object } }),
      `/${hook}/${tokens[hook]}`,
    );
    if (status !== 200) throw new Error(`The webhook responded with ${status}: ${body}`);
    return (JSON.parse(body) as { response: Review }).response;
  }

  const [env, managerEnv] = [
    webhookEnv("TYPHA", directory, port),
    webhookEnv("MANAGER", join(directory, "manager"), managerPort),
  ];
  return { directory, registration, objects, env, managerEnv, post, review };
}
