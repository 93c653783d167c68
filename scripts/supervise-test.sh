#!/bin/bash
# Runs one test file for scripts/test.ts, then kills every process that the file left behind.
# Node's timeouts run inside the test process: they cannot interrupt a synchronous call or end a process that leaked a
# handle. An orphan that inherited the output pipe would also keep the runner waiting forever.

# timeout(1) leads a new process group. SIGKILL, because the code under test may handle other signals.
timeout --verbose --signal=KILL "$BULRUSH_TEST_FILE_TIMEOUT" "$BULRUSH_TEST_NODE" "$@" &
group=$!
trap 'kill -KILL -- "-$group" 2>/dev/null' EXIT
wait "$group"
