/**
 * Port forwarding and exec over the API server's WebSocket protocol, in which the first byte of each message is a
 * channel number (k8s.io/apimachinery/pkg/util/httpstream/wsstream). client-node's `PortForward` and `Exec` buffer
 * without limit, discard the API server's reason for a refusal, and cannot use a KubeTransport's credentials.
 */
import { on } from "node:events";
import type { IncomingMessage } from "node:http";
import { Duplex } from "node:stream";
import { type ClientOptions, WebSocket } from "ws";
import { tryParseJson } from "@bulrush/base";
import { KubeError, networkError, statusError } from "./errors.ts";
import type { KubeTransport } from "./transport.ts";

const PROTOCOL = "v4.channel.k8s.io";
/** The WebSocket handshake fails if the API server is silent for this long. */
const HANDSHAKE_TIMEOUT_MS = 15_000;
/** Size of one received WebSocket message. A larger message fails the stream. */
const MAX_MESSAGE_BYTES = 1024 * 1024;
/** Received messages that wait for the reader. Beyond this number, the WebSocket is paused. */
const MAX_QUEUED_MESSAGES = 64;
/** Approximate length of error text that is read from the API server. The rest is discarded. */
const MAX_ERROR_LENGTH = 64 * 1024;
const FORWARD_CHANNEL = { data: 0, error: 1 };
const EXEC_CHANNEL = { stdout: 1, stderr: 2, status: 3 };

export interface PodReference {
  readonly namespace: string;
  readonly name: string;
}

/** A connection to a pod's port. Like a socket, it keeps the process alive until `unref()` is called. */
export type ForwardedConnection = Duplex & { ref(): void; unref(): void };

/** Connects to a TCP port on the pod's loopback interface. @throws KubeError if the API server refuses. */
export async function forwardPort(
  transport: KubeTransport,
  pod: PodReference,
  port: number,
): Promise<ForwardedConnection> {
  const op = `Port-forward to pod ${pod.namespace}/${pod.name}`;
  const { webSocket, socket, messages } = await openChannels(transport, op, pod, `portforward?ports=${port}`);
  const receive = async (): Promise<Buffer | null> => {
    for (let next = await messages.next(); next.done !== true; next = await messages.next()) {
      const { channel, data } = next.value;
      // Each channel starts with the port number.
      const payload = started.has(channel) ? data : data.subarray(2);
      started.add(channel);
      if (payload.length === 0) continue;
      if (channel === FORWARD_CHANNEL.data) return payload;
      throw new KubeError("KUBE_UNAVAILABLE", op, payload.toString("utf8", 0, MAX_ERROR_LENGTH).trim());
    }
    return null;
  };
  const started = new Set<number>();
  const connection: Duplex = new Duplex({
    allowHalfOpen: false,
    read() {
      receive().then(
        (payload) => connection.push(payload),
        (error: unknown) => connection.destroy(networkError(op, error)),
      );
    },
    write(chunk: Buffer, _encoding, done) {
      webSocket.send(Buffer.concat([Buffer.of(FORWARD_CHANNEL.data), chunk]), done);
    },
    final(done) {
      webSocket.close();
      done();
    },
    destroy(error, done) {
      webSocket.terminate();
      done(error);
    },
  });
  return Object.assign(connection, { ref: () => void socket.ref(), unref: () => void socket.unref() });
}

export interface ExecRequest extends PodReference {
  readonly container: string;
  readonly command: readonly string[];
  /** Receives the command's output. No more is read until the promise resolves. */
  readonly onOutput: (stream: "stdout" | "stderr", data: Buffer) => Promise<void>;
  /** The longest time that the command may run. */
  readonly timeoutMs: number;
}

/** The meta/v1 Status with which the kubelet ends an exec stream. */
interface ExecStatus {
  readonly status?: string;
  readonly message?: string;
  readonly details?: { readonly causes?: readonly { readonly reason?: string; readonly message?: string }[] };
}

/** Runs a command in a container and returns its exit code. @throws KubeError if it cannot run or does not finish. */
export async function execInPod(transport: KubeTransport, request: ExecRequest): Promise<number> {
  const { container, command, onOutput, timeoutMs } = request;
  const op = `Exec in pod ${request.namespace}/${request.name}`;
  const query = new URLSearchParams({ container, stdout: "true", stderr: "true" });
  for (const word of command) query.append("command", word);
  const { webSocket, messages } = await openChannels(transport, op, request, `exec?${query.toString()}`);
  const timeout = AbortSignal.timeout(timeoutMs);
  timeout.addEventListener("abort", () => webSocket.terminate());
  try {
    for await (const { channel, data } of messages) {
      if (data.length === 0) continue;
      if (channel === EXEC_CHANNEL.status) return exitCodeOf(op, data);
      await onOutput(channel === EXEC_CHANNEL.stdout ? "stdout" : "stderr", data);
    }
  } finally {
    webSocket.terminate();
  }
  throw timeout.aborted
    ? new KubeError("KUBE_TIMEOUT", op, `the command did not finish within ${timeoutMs / 1000} s`)
    : new KubeError("KUBE_UNAVAILABLE", op, "the connection closed before the command finished");
}

function exitCodeOf(op: string, data: Buffer): number {
  const { status, message, details } = Object(tryParseJson(data.toString())) as ExecStatus;
  if (status === "Success") return 0;
  const code = Number(details?.causes?.find(({ reason }) => reason === "ExitCode")?.message);
  if (code > 0) return code;
  throw new KubeError("KUBE_FAILED", op, message ?? "invalid exit status");
}

interface Channels {
  readonly webSocket: WebSocket;
  readonly socket: IncomingMessage["socket"];
  readonly messages: ReturnType<typeof splitChannels>;
}

async function openChannels(
  transport: KubeTransport,
  op: string,
  pod: PodReference,
  subresource: string,
): Promise<Channels> {
  try {
    const { server, ...options } = await transport.credentials();
    const path = `/api/v1/namespaces/${pod.namespace}/pods/${pod.name}/${subresource}`;
    const webSocket = new WebSocket(server.replace(/\/+$/, "") + path, PROTOCOL, {
      ...(options as ClientOptions),
      handshakeTimeout: HANDSHAKE_TIMEOUT_MS,
      maxPayload: MAX_MESSAGE_BYTES,
      perMessageDeflate: false,
    });
    // Subscribe before the handshake ends, because the first messages can arrive with the response.
    const events = on(webSocket, "message", { close: ["close"], highWaterMark: MAX_QUEUED_MESSAGES });
    const { socket } = await new Promise<IncomingMessage>((resolve, reject) => {
      webSocket.on("error", reject);
      webSocket.on("upgrade", (response) => webSocket.once("open", () => resolve(response)));
      webSocket.on("unexpected-response", (_, response) => {
        void refusal(op, response)
          .then(reject, reject)
          .finally(() => webSocket.terminate());
      });
    });
    return { webSocket, socket, messages: splitChannels(op, events as AsyncIterable<[Buffer]>) };
  } catch (error) {
    throw networkError(op, error);
  }
}

async function* splitChannels(
  op: string,
  events: AsyncIterable<[Buffer]>,
): AsyncGenerator<{ channel: number; data: Buffer }, void> {
  try {
    for await (const [message] of events) yield { channel: message[0] ?? 0, data: message.subarray(1) };
  } catch (error) {
    throw networkError(op, error);
  }
}

async function refusal(op: string, response: IncomingMessage): Promise<KubeError> {
  let text = "";
  for await (const chunk of response.setEncoding("utf8") as AsyncIterable<string>)
    if ((text += chunk).length > MAX_ERROR_LENGTH) break;
  return statusError(op, response.statusCode ?? 0, tryParseJson(text) ?? text);
}
