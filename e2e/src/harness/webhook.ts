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
  /** Sends `body`, but declares `length` bytes. The default path has the token. */
  post(body: string, path?: string, length?: number): Promise<{ status: number | undefined; body: string }>;
  review(object: Pick<KubeObject, "metadata">): Promise<Review>;
}

/** Returns the settings with which Typha serves the webhook from a directory that has tls.crt, tls.key and token. */
function webhookEnv(directory: string, port: number): Env {
  return {
    TYPHA_WEBHOOKPORT: String(port),
    TYPHA_WEBHOOKCERTFILE: join(directory, "tls.crt"),
    TYPHA_WEBHOOKKEYFILE: join(directory, "tls.key"),
    TYPHA_WEBHOOKTOKENFILE: join(directory, "token"),
  };
}

/** Follows the documented recipe for a Typha outside a cluster, on 127.0.0.1. Also returns a client of the webhook. */
export async function prepareWebhook(port: number): Promise<Webhook> {
  const directory = tempDirectory();
  const script = join(REPOSITORY, "deploy/certificates/make-webhook.sh");
  const objects = parseAllDocuments((await execa(script, [`127.0.0.1:${port}`, directory])).stdout).map(
    (document) => document.toJS() as KubeObject,
  );
  const registration = must(objects[0], "the registration");
  const read = (name: string): string => readFileSync(join(directory, name), "utf8");
  const agent = new Agent({ keepAlive: true, maxSockets: 64, ca: read("tls.crt") });
  const validPath = `/validate/${read("token")}`;

  async function post(body: string, path = validPath, length = Buffer.byteLength(body)) {
    const headers = { "content-type": "application/json", "content-length": length };
    const sent = request(`https://127.0.0.1:${port}${path}`, { method: "POST", agent, headers }).end(body);
    const [response] = (await once(sent, "response")) as [IncomingMessage];
    return { status: response.statusCode, body: await text(response) };
  }

  async function review(object: Pick<KubeObject, "metadata">): Promise<Review> {
    const { status, body } = await post(
      JSON.stringify({ request: { uid: "1", namespace: object.metadata.namespace, object } }),
    );
    if (status !== 200) throw new Error(`The webhook responded with ${status}: ${body}`);
    return (JSON.parse(body) as { response: Review }).response;
  }

  return { directory, registration, objects, env: webhookEnv(directory, port), post, review };
}
