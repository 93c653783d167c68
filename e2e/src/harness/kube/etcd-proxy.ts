import { once } from "node:events";
import { connect, createServer, type IncomingHttpHeaders, type ServerHttp2Stream } from "node:http2";
import type { AddressInfo } from "node:net";
import { WatchDelays } from "./watch-delays.ts";

/** A proxy for etcd's gRPC API, without TLS, that can delay single watches. */
export class EtcdProxy {
  readonly delays: WatchDelays = new WatchDelays();
  /** Number of responses to range requests that contained a WorkloadEndpoint. */
  podLists = 0;
  /** Number of watches that were created. The driver lists before each. */
  lists = 0;
  readonly #server = createServer();

  static async start(endpoint: string): Promise<EtcdProxy> {
    const proxy = new EtcdProxy();
    proxy.#server.on("session", (session) => {
      // Each connection has its own to etcd, and ends with it.
      const upstream = connect(endpoint);
      upstream.on("error", () => {}).on("close", () => session.destroy());
      session.on("error", () => {}).on("close", () => upstream.destroy());
      session.on("stream", (stream, headers) => {
        stream.on("error", () => {});
        // The first message of a watch names its keys.
        stream.once("data", (message: Buffer) => {
          if (!upstream.closed && !upstream.destroyed) proxy.#forward(stream, headers, message, upstream);
        });
      });
    });
    await once(proxy.#server.listen(0, "127.0.0.1"), "listening");
    return proxy;
  }

  get port(): number {
    return (this.#server.address() as AddressInfo).port;
  }

  stop(): void {
    this.#server.close();
  }

  #forward(
    stream: ServerHttp2Stream,
    headers: IncomingHttpHeaders,
    message: Buffer,
    upstream: ReturnType<typeof connect>,
  ): void {
    const call = upstream.request(headers).on("error", () => {});
    const isWatch = headers[":path"]?.endsWith("/Watch") === true;
    if (isWatch) this.lists++;
    let trailers: IncomingHttpHeaders = {};
    call.write(message);
    stream.pipe(call);
    stream.on("close", () => call.destroy());
    stream.on("wantTrailers", () => stream.sendTrailers(trailers));
    call.on("trailers", (received: IncomingHttpHeaders) => (trailers = received));
    call.on("response", (response) => {
      // A call that fails at once has its status in the headers, and no trailers.
      const endStream = "grpc-status" in response;
      if (stream.writable) stream.respond(response, { endStream, waitForTrailers: !endStream });
    });
    const onEnd = (): void => void ("grpc-status" in trailers ? stream.end() : stream.destroy());
    if (isWatch) return this.delays.relay(message.toString("latin1"), call, stream, onEnd);
    call.on("data", (chunk: Buffer) => (this.podLists += Number(chunk.includes('"kind":"WorkloadEndpoint"'))));
    call.on("close", onEnd).pipe(stream, { end: false });
  }
}
