/** `npm run test:vm [-- PATTERN...]`: runs the vm suite of scripts/test.ts under Debian's kernel, in QEMU. */
import { dirname, join } from "node:path";
import { messageOf } from "@bulrush/base";
import { REPOSITORY } from "../paths.ts";
import { CACHE, progress } from "../real-cluster/cache.ts";
import { corednsBinary, firstPacketPrograms } from "../real-cluster/tools.ts";
import { runInGuest } from "./guest.ts";
import { guestKernel } from "./kernel.ts";

/** Only catches a hung guest. Each test and each file has a shorter timeout of its own. */
const TIMEOUT_MS = 60 * 60_000;

try {
  if (process.arch !== "x64") throw new Error("The guest runs this machine's programs, so the machine must be x86-64.");
  const kernel = await guestKernel();
  // The guest has no network, so it must find these programs in the cache.
  await corednsBinary();
  await firstPacketPrograms();
  progress(`Booting Linux ${kernel.release} in QEMU. Without KVM, each test file takes up to a few minutes.`);
  const runner = [process.execPath, "--conditions=bulrush-source", join(REPOSITORY, "scripts/test.ts")];
  process.exitCode = await runInGuest(kernel, {
    command: [...runner, "--suite", "vm", ...process.argv.slice(2)],
    cwd: REPOSITORY,
    env: {
      PATH: `${kernel.programs}:${process.env["PATH"] ?? ""}`,
      XDG_CACHE_HOME: dirname(CACHE),
      BULRUSH_SEED: process.env["BULRUSH_SEED"] ?? "1",
      // Under emulation, stripping the types of the agent's modules takes most of a minute. The cache limits it to
      // once.
      NODE_COMPILE_CACHE: "/var/cache/node",
    },
    timeoutMs: TIMEOUT_MS,
  });
} catch (error) {
  process.stderr.write(`Cannot run the vm suite: ${messageOf(error)}\n`);
  process.exitCode = 1;
}
