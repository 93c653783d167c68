import { readSync, writeSync } from "node:fs";
import type { Address } from "@bulrush/ip";
import { activeClock } from "./active-clock.ts";
import type { NetNamespace } from "./namespace.ts";
import {
  accept,
  bindAny,
  closeSocket,
  listen,
  openSocket,
  POLLIN,
  POLLOUT,
  pollSockets,
  receiveFrom,
  sendTo,
  socketError,
  startConnect,
} from "./posix.ts";

/**
 * The traffic pattern of a flow. Each pattern sends every few milliseconds.
 *
 * - `established`: one byte on a single long-lived TCP connection.
 * - `connects`: a new TCP connection.
 * - `datagrams`: a UDP datagram.
 */
export type TrafficKind = "established" | "connects" | "datagrams";

export interface TrafficFlow {
  readonly name: string;
  readonly kind: TrafficKind;
  readonly from: NetNamespace;
  readonly to: NetNamespace;
  readonly address: Address;
  readonly port: number;
}

export interface TrafficReport {
  readonly name: string;
  readonly sent: number;
  /** Number of bytes, connections or datagrams that reached the destination. */
  readonly delivered: number;
  /** Longest time between two deliveries, excluding stalls of this process. */
  readonly longestGapMs: number;
}

interface FlowState {
  readonly flow: TrafficFlow;
  readonly listener: number;
  sender: number | undefined;
  readonly accepted: number[];
  readonly attempts: { readonly fd: number; readonly sinceMs: number }[];
  sent: number;
  delivered: number;
  lastDeliveryMs: number;
  longestGapMs: number;
  nextMs: number;
}

const INTERVAL_MS: Readonly<Record<TrafficKind, number>> = {
  established: 4,
  connects: 10,
  datagrams: 2,
};
/** Time after which an unanswered TCP connect is abandoned. */
const CONNECT_TIMEOUT_MS = 300;
const MAX_ATTEMPTS = 32;
const BYTE = Buffer.from([1]);

/**
 * Generates continuous traffic to detect interruptions of allowed flows and leaks of denied flows. It runs in short
 * steps on the event loop, concurrently with the scenario.
 */
export class Traffic {
  readonly #states: FlowState[];
  readonly #nowMs = activeClock();
  #isStopping = false;
  #loop: Promise<void> = Promise.resolve();

  constructor(flows: readonly TrafficFlow[]) {
    const nowMs = this.#nowMs();
    this.#states = flows.map((flow) => {
      const listener = flow.to.run(() => {
        const fd = openSocket(6, flow.kind === "datagrams" ? "datagram" : "stream");
        bindAny(fd, 6, flow.port);
        if (flow.kind !== "datagrams") listen(fd, 512);
        return fd;
      });
      return {
        flow,
        listener,
        sender: undefined,
        accepted: [],
        attempts: [],
        sent: 0,
        delivered: 0,
        lastDeliveryMs: nowMs,
        longestGapMs: 0,
        nextMs: nowMs,
      };
    });
  }

  /** Starts the traffic and waits until every flow named in `delivering` has had a delivery. */
  async start(delivering: readonly string[], timeoutMs = 120_000): Promise<void> {
    this.#loop = this.#run();
    const deadlineMs = performance.now() + timeoutMs;
    for (;;) {
      const waiting = this.#states.filter(({ flow, delivered }) => delivering.includes(flow.name) && delivered === 0);
      if (waiting.length === 0) return;
      if (performance.now() > deadlineMs)
        throw new Error(`Timed out waiting for the first delivery on flow ${waiting[0]?.flow.name ?? "?"}`);
      await new Promise((resolve) => setTimeout(resolve, 5));
    }
  }

  /** Resets all counters to start a new measurement period. */
  reset(): void {
    const nowMs = this.#nowMs();
    for (const state of this.#states) {
      state.sent = 0;
      state.delivered = 0;
      state.longestGapMs = 0;
      state.lastDeliveryMs = nowMs;
    }
  }

  report(): TrafficReport[] {
    const nowMs = this.#nowMs();
    return this.#states.map(({ flow, sent, delivered, longestGapMs, lastDeliveryMs }) => ({
      name: flow.name,
      sent,
      delivered,
      longestGapMs: Math.round(Math.max(longestGapMs, nowMs - lastDeliveryMs)),
    }));
  }

  async stop(): Promise<void> {
    this.#isStopping = true;
    await this.#loop;
    for (const { listener, sender, accepted, attempts } of this.#states) {
      closeSocket(listener);
      if (sender !== undefined) closeSocket(sender, { reset: true });
      for (const fd of accepted) closeSocket(fd, { reset: true });
      for (const { fd } of attempts) closeSocket(fd, { reset: true });
    }
  }

  async #run(): Promise<void> {
    while (!this.#isStopping) {
      const nowMs = this.#nowMs();
      for (const state of this.#states) {
        receive(state, nowMs);
        if (nowMs < state.nextMs) continue;
        state.nextMs = nowMs + INTERVAL_MS[state.flow.kind];
        send(state, nowMs);
      }
      await new Promise((resolve) => setTimeout(resolve, 1));
    }
  }
}

function recordDelivery(state: FlowState, nowMs: number, amount = 1): void {
  state.delivered += amount;
  state.longestGapMs = Math.max(state.longestGapMs, nowMs - state.lastDeliveryMs);
  state.lastDeliveryMs = nowMs;
}

function send(state: FlowState, nowMs: number): void {
  const { flow } = state;
  if (flow.kind === "connects") {
    if (state.attempts.length >= MAX_ATTEMPTS) return;
    const fd = flow.from.run(() => openSocket(flow.address.family, "stream"));
    state.sent++;
    if (startConnect(fd, flow.address, flow.port) === 0) state.attempts.push({ fd, sinceMs: nowMs });
    else closeSocket(fd);
    return;
  }
  // Retry a failed initial connect, because a starting host may have rules but no routes yet. Never reopen a connection
  // that was established, so that its loss shows in the report.
  if (flow.kind === "established" && state.accepted.length === 0 && state.sender !== undefined) {
    if (socketError(state.sender) !== 0) {
      closeSocket(state.sender, { reset: true });
      state.sender = undefined;
    }
  }
  if (state.sender === undefined) {
    state.sender = flow.from.run(() =>
      openSocket(flow.address.family, flow.kind === "datagrams" ? "datagram" : "stream"),
    );
    if (flow.kind === "established" && startConnect(state.sender, flow.address, flow.port) !== 0) {
      closeSocket(state.sender);
      state.sender = undefined;
    }
  }
  state.sent++;
  // Writing to a socket whose connect has failed would consume the error that triggers the retry above.
  if (state.sender === undefined || (flow.kind === "established" && state.accepted.length === 0)) return;
  if (flow.kind === "datagrams") sendTo(state.sender, BYTE, flow.address, flow.port);
  else if (((pollSockets([{ fd: state.sender, events: POLLOUT }], 0)[0] ?? 0) & POLLOUT) !== 0) tryWrite(state.sender);
}

function tryWrite(fd: number): void {
  try {
    writeSync(fd, BYTE);
  } catch {
    // The socket is not connected yet or was reset. The report shows the missing deliveries.
  }
}

function receive(state: FlowState, nowMs: number): void {
  const { flow, listener, accepted, attempts } = state;
  if (flow.kind === "datagrams") {
    while (receiveFrom(listener) !== undefined) recordDelivery(state, nowMs);
    return;
  }
  for (let fd = accept(listener); fd !== undefined; fd = accept(listener)) {
    if (flow.kind === "established") accepted.push(fd);
    else closeSocket(fd, { reset: true });
  }
  if (flow.kind === "connects") {
    const ready = pollSockets(
      attempts.map(({ fd }) => ({ fd, events: POLLOUT })),
      0,
    );
    for (let i = attempts.length - 1; i >= 0; i--) {
      const attempt = attempts[i];
      if (attempt === undefined) continue;
      const isDone = (ready[i] ?? 0) !== 0;
      if (!isDone && nowMs - attempt.sinceMs < CONNECT_TIMEOUT_MS) continue;
      const errno = isDone ? socketError(attempt.fd) : -1;
      if (errno === 0 || errno === 104) recordDelivery(state, nowMs);
      attempts.splice(i, 1);
      closeSocket(attempt.fd, { reset: true });
    }
    return;
  }
  const ready = pollSockets(
    accepted.map((fd) => ({ fd, events: POLLIN })),
    0,
  );
  const buffer = Buffer.allocUnsafe(4096);
  for (const [i, fd] of accepted.entries()) {
    if (((ready[i] ?? 0) & POLLIN) === 0) continue;
    try {
      const bytesRead = readSync(fd, buffer);
      if (bytesRead > 0) recordDelivery(state, nowMs, bytesRead);
    } catch {
      // The peer reset the connection. The report shows the resulting gap.
    }
  }
}
