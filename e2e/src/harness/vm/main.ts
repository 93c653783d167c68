/**
 * `npm run test:vm [-- NAME...]`: runs the vm suite of scripts/test.ts under Debian's kernel in QEMU, the smoke test in
 * each of its guests, and the boot suite, which starts its own guest. A guest's name selects that guest, `package` the
 * boot suite, and any other name the files of the vm suite whose path contains it.
 */
import { dirname, join } from "node:path";
import { messageOf } from "@bulrush/base";
import { CACHE, progress } from "@bulrush/testkit/tools/cache";
import { nfpmBinary } from "@bulrush/testkit/tools/programs";
import { execa } from "execa";
import { BUNDLE_VARIABLE, buildBundle } from "../bundle.ts";
import { REPOSITORY } from "../paths.ts";
import { corednsBinary, firstPacketPrograms } from "../real-cluster/tools.ts";
import { debianDisk } from "./debian-guest.ts";
import { quote, runInGuest } from "./guest.ts";
import { guestKernel } from "./kernel.ts";
import { runSmokeTest, SMOKE_GUESTS } from "./smoke-guests.ts";

/** Only catches a hung guest. Each test and each file has a shorter timeout of its own. */
const TIMEOUT_MS = 60 * 60_000;
const RUNNER = ["--conditions=bulrush-source", join(REPOSITORY, "scripts/test.ts")];

async function runVmSuite(patterns: readonly string[]): Promise<number> {
  const kernel = await guestKernel();
  // The guest has no network, so it must find these programs in the cache.
  await corednsBinary();
  await firstPacketPrograms();
  // Under emulation, an agent needs minutes to start from its sources.
  progress("Bundling the programs");
  const bundle = await buildBundle();
  progress(`Booting Linux ${kernel.release} in QEMU. Without KVM, each test file takes up to a few minutes.`);
  const modules = `/lib/modules/${kernel.release}`;
  return runInGuest(kernel, {
    layers: ["/"],
    setup: [`mkdir -p ${modules}`, `mount --bind ${quote(join(kernel.root, modules))} ${modules}`],
    command: [process.execPath, ...RUNNER, "--suite", "vm", ...patterns],
    cwd: REPOSITORY,
    env: {
      PATH: `${join(kernel.root, "sbin")}:${process.env["PATH"] ?? ""}`,
      XDG_CACHE_HOME: dirname(CACHE),
      BULRUSH_SEED: process.env["BULRUSH_SEED"] ?? "1",
      [BUNDLE_VARIABLE]: bundle,
      // The test files share most of their modules, whose types are then stripped only once.
      NODE_COMPILE_CACHE: "/var/cache/node",
    },
    timeoutMs: TIMEOUT_MS,
  });
}

async function runBootSuite(): Promise<number> {
  // The test runs in a namespace without network access, so it must find these in the cache.
  await nfpmBinary();
  await debianDisk(await guestKernel());
  progress("Testing the packages under systemd. Without KVM, this takes about 45 minutes.");
  const run = execa({ cwd: REPOSITORY, stdio: "inherit", reject: false });
  return (await run(process.execPath, [...RUNNER, "--suite", "boot"])).exitCode ?? 1;
}

interface Part {
  readonly name: string;
  /** Returns an exit status. */
  readonly run: () => Promise<number>;
}

function selectParts(names: readonly string[]): Part[] {
  const guests = SMOKE_GUESTS.map((guest) => ({ name: guest.name, run: () => runSmokeTest(guest) }));
  const named = [...guests, { name: "package", run: runBootSuite }];
  const patterns = names.filter((name) => !named.some((part) => part.name === name));
  const vmSuite = { name: "vm suite", run: () => runVmSuite(patterns) };
  if (names.length === 0) return [vmSuite, ...named];
  const selected = named.filter(({ name }) => names.includes(name));
  return patterns.length === 0 ? selected : [vmSuite, ...selected];
}

if (process.arch !== "x64") {
  process.stderr.write("Cannot run the vm suite: its guest runs this machine's programs, which must be for x86-64.\n");
  process.exit(1);
}
const results: string[] = [];
for (const { name, run } of selectParts(process.argv.slice(2))) {
  const status = await run().catch((error: unknown) => {
    process.stderr.write(`Cannot run ${name}: ${messageOf(error)}\n`);
    return 1;
  });
  if (status !== 0) process.exitCode = status;
  results.push(`${name}: ${status === 0 ? "passed" : "FAILED"}\n`);
}
process.stdout.write(results.join(""));
