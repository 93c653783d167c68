/** Sends the uploads of the `Forgery` on standard input to the manager, and prints their statuses as a JSON array. */
import { once } from "node:events";
import type { IncomingMessage } from "node:http";
import { request } from "node:https";
import { json } from "node:stream/consumers";
import type { FlowUpload } from "@bulrush/proto/flows";

export interface Forgery {
  readonly url: string;
  /** The agents' client certificate and its key, in PEM. */
  readonly cert: string;
  readonly key: string;
  readonly uploads: readonly { readonly token: string; readonly upload: FlowUpload }[];
}

const { url, cert, key, uploads } = (await json(process.stdin)) as Forgery;
const statuses = [];
for (const { token, upload } of uploads) {
  const headers = { "content-type": "application/json", authorization: `Bearer ${token}` };
  const sent = request(url, { method: "POST", headers, cert, key, rejectUnauthorized: false, agent: false });
  const body = JSON.stringify({ ...upload, sentMs: Date.now() });
  const [response] = (await once(sent.end(body), "response")) as [IncomingMessage];
  statuses.push(response.resume().statusCode);
}
process.stdout.write(JSON.stringify(statuses));
