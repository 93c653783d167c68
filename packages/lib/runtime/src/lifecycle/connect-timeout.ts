import { setDefaultAutoSelectFamilyAttemptTimeout } from "node:net";

/**
 * Connect timeout for each address of a name except the last. It exceeds TCP's initial SYN retransmission timeout of
 * 1 s.
 */
const ATTEMPT_TIMEOUT_MS = 1500;

/**
 * Raises the process-wide connect timeout per address. When a name has several addresses, Node.js abandons all but the
 * last after 250 ms, so a distant or overloaded server could be skipped in favor of an unreachable address.
 */
export function extendConnectTimeout(): void {
  setDefaultAutoSelectFamilyAttemptTimeout(ATTEMPT_TIMEOUT_MS);
}
