import type { CancelTimer, Clock } from "@bulrush/base";

/** Several times the number of event loop iterations that a handshake with a prompt client needs. */
const STEPS = 40;

export interface HandshakeTimer {
  /** Returns the part of the timeout that has not been used. */
  remainingMs(): number;
  readonly cancel: CancelTimer;
}

/**
 * Calls `onTimeout` when a client has had `timeoutMs` to respond. A plain timer would also count the time in which an
 * overloaded Typha does not read the socket, and so discard handshakes that it has mostly paid for. This one counts in
 * steps, and a step that fires late counts no more than a punctual one.
 */
export function startHandshakeTimer(clock: Clock, timeoutMs: number, onTimeout: () => void): HandshakeTimer {
  const stepMs = Math.ceil(timeoutMs / STEPS);
  let remainingMs = timeoutMs;
  let cancelStep = clock.after(stepMs, onStep);

  function onStep(): void {
    remainingMs -= stepMs;
    if (remainingMs > 0) cancelStep = clock.after(stepMs, onStep);
    else onTimeout();
  }

  return { remainingMs: () => Math.max(0, remainingMs), cancel: () => cancelStep() };
}
