import { once } from "node:events";
import { readFileSync } from "node:fs";
import type { IncomingMessage } from "node:http";
import { Agent, request } from "node:https";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { tempDirectory } from "@bulrush/testkit";
import { execa } from "execa";
import { parse } from "yaml";
import type { KubeObject } from "./kube/kube-admin.ts";
import { REPOSITORY } from "./paths.ts";
import type { Env } from "./program.ts";

export interface Review {
  readonly allowed: boolean;
  readonly status?: { readonly message: string };
  readonly warnings: readonly string[];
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
export async function prepareWebhook(port: number) {
  const directory = tempDirectory();
  const script = join(REPOSITORY, "deploy/certificates/make-webhook.sh");
  const registration = parse((await execa(script, [`127.0.0.1:${port}`, directory])).stdout) as KubeObject;
  const read = (name: string): string => readFileSync(join(directory, name), "utf8");
  const agent = new Agent({ keepAlive: true, ca: read("tls.crt") });
  const validPath = `/validate/${read("token")}`;

  /** Declares a body of `length` bytes, but sends only `body`. */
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

  return { directory, registration, env: webhookEnv(directory, port), post, review };
}
