/**
 * Runs one command under another kernel, in a QEMU guest that has no network device and cannot change the host's files.
 *
 *     host root ──9p, read-only──> overlay in guest memory ──> command ──virtio ports──> standard output, exit status
 */
import { chmodSync, copyFileSync, mkdirSync, readFileSync, realpathSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { tempDirectory } from "@bulrush/testkit";
import { execa } from "execa";
import type { Architecture, GuestKernel } from "./kernel.ts";

/** The modules that init.sh needs to mount the root. The kernel loads all others from there on demand. */
const BOOT_MODULES = ["virtio_pci", "virtio_console", "virtio_rng", "9pnet_virtio", "9p", "overlay"];
const CONSOLE_TAIL_LINES = 30;

/** Per architecture: QEMU's program, the serial console, and a machine whose processor is cheap to emulate. */
const EMULATORS: Readonly<Record<Architecture, { program: string; serial: string; model: readonly string[] }>> = {
  amd64: { program: "qemu-system-x86_64", serial: "ttyS0", model: ["-cpu", "Nehalem"] },
  arm64: { program: "qemu-system-aarch64", serial: "ttyAMA0", model: ["-machine", "virt", "-cpu", "neoverse-n1"] },
};
/** Kernel options that save work. With `norandmaps`, QEMU can reuse the code that it translated for another process. */
const FAST_EMULATION = "mitigations=off cryptomgr.notests init_on_alloc=0 norandmaps";
const BARE_MACHINE = ["-smp", "1", "-nodefaults", "-display", "none"];

export interface GuestJob {
  /** The host's directories that form the guest's root, from top to bottom. */
  readonly layers: readonly string[];
  /** Shell commands that run first. Afterward, the kernel's modules must be in /lib/modules. */
  readonly setup: readonly string[];
  /**
   * Emulates the processor, and advances the guest's clock by 1 ns per instruction, so that deadlines in the guest hold
   * on a busy machine. Required for arm64.
   */
  readonly countsInstructions?: boolean;
  readonly command: readonly string[];
  readonly cwd: string;
  readonly env: Readonly<Record<string, string>>;
  readonly timeoutMs: number;
}

/**
 * Boots the guest, runs the job as root and returns its exit status. The job's output goes to standard output.
 *
 * @throws Error with the end of the guest's console log, if the guest stops or times out before the job has ended.
 */
export async function runInGuest(kernel: GuestKernel, job: GuestJob): Promise<number> {
  const directory = tempDirectory();
  try {
    const consoleLog = join(directory, "console.log");
    const statusFile = join(directory, "status");
    for (const file of [consoleLog, statusFile]) writeFileSync(file, "");
    const layers = job.layers.map((layer) => join("/host", realpathSync(layer))).join(":");
    const contents = { init: "init.sh", modules: BOOT_MODULES, files: { job: jobScript(job), layers } };
    const { model, program, serial } = EMULATORS[kernel.architecture];
    const machine = job.countsInstructions ? [...BARE_MACHINE, ...model, "-icount", "shift=0"] : machineOptions();
    const commandLine = `console=${serial} quiet panic=-1 no_timer_check ${FAST_EMULATION}`;
    const options = [
      [...machine, "-m", "3G", "-nic", "none", "-no-reboot"],
      ["-kernel", kernel.image, "-initrd", await buildInitramfs(kernel, directory, contents)],
      ["-append", commandLine, "-serial", `file:${consoleLog}`],
      ["-virtfs", "local,path=/,mount_tag=host,readonly=on,security_model=none,multidevs=remap"],
      ["-device", "virtio-serial", "-device", "virtio-rng-pci"],
      ["-chardev", "stdio,id=output,signal=off", "-device", "virtserialport,chardev=output,nr=1"],
      ["-chardev", `file,id=status,path=${statusFile}`, "-device", "virtserialport,chardev=status,nr=2"],
    ].flat();
    const qemu = await execa("setpriv", ["--pdeathsig", "SIGKILL", program, ...options], {
      // At the end of its input, QEMU disconnects the output port.
      stdin: "pipe",
      timeout: job.timeoutMs,
      reject: false,
      stdout: ["pipe", "inherit"],
    });
    const status = readFileSync(statusFile, "utf8");
    if (status !== "") return Number(status);
    const reason = qemu.timedOut ? `timed out after ${job.timeoutMs / 60_000} minutes` : "stopped unexpectedly";
    const tail = readFileSync(consoleLog, "utf8").split("\n").slice(-CONSOLE_TAIL_LINES);
    throw new Error([`The guest ${reason}.`, qemu.stderr, ...tail].join("\n"));
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}

/**
 * Returns QEMU's options for a machine with one processor and no devices. QEMU uses the first accelerator that it can
 * open. KVM requires hardware virtualization, because some virtual machines have a /dev/kvm under which the guest hangs.
 */
export function machineOptions(): string[] {
  const hasHardware = /^flags.* (?:vmx|svm)\b/m.test(readFileSync("/proc/cpuinfo", "utf8"));
  const accelerators = [...(hasHardware ? ["-accel", "kvm"] : []), "-accel", "tcg"];
  return [...accelerators, "-cpu", "max", ...BARE_MACHINE];
}

interface InitramfsContents {
  /** The name of the script in this folder that runs as PID 1. */
  readonly init: string;
  readonly modules: readonly string[];
  /** Contents by relative path. */
  readonly files: Readonly<Record<string, string>>;
}

/** Writes an initramfs with BusyBox and the given contents into `directory`, and returns its path. */
export async function buildInitramfs(
  kernel: GuestKernel,
  directory: string,
  { init, modules, files }: InitramfsContents,
): Promise<string> {
  const { busybox, release, root } = kernel;
  const cwd = join(directory, "initramfs");
  mkdirSync(join(cwd, "modules"), { recursive: true });
  copyFileSync(busybox, join(cwd, "busybox"));
  copyFileSync(join(import.meta.dirname, init), join(cwd, "init"));
  chmodSync(join(cwd, "init"), 0o755);
  for (const [path, content] of Object.entries(files)) {
    mkdirSync(dirname(join(cwd, path)), { recursive: true });
    writeFileSync(join(cwd, path), content);
  }
  const { stdout } = await execa`modprobe -d ${root} -S ${release} --show-depends --all ${modules}`;
  // The file names preserve modprobe's order, in which each module follows its dependencies.
  for (const [i, module] of [...new Set(stdout.match(/(?<=^insmod )\S+/gm))].entries()) {
    const reader = module.endsWith(".xz") ? "xzcat" : "cat";
    await execa({ stdout: { file: join(cwd, "modules", `${100 + i}.ko`) } })`busybox ${reader} ${module}`;
  }
  const archive = join(directory, "initramfs.cpio");
  await execa({ cwd })`busybox find .`.pipe({ cwd })`busybox cpio -o -H newc -F ${archive}`;
  return archive;
}

function jobScript({ command, cwd, env, setup }: GuestJob): string {
  const variables = Object.entries(env).map(([name, value]) => `${name}=${value}`);
  return `
    export PATH=/usr/sbin:/usr/bin:/sbin:/bin
    ${setup.join("\n")}
    cd ${quote(cwd)}
    # The pipe lets several processes share the port, which can be opened only once.
    { status=0; env ${[...variables, ...command].map(quote).join(" ")} 2>&1 || status=$?; echo $status >/run/status; } |
      tee /dev/vport*p1 >/dev/null
    tee /dev/vport*p2 </run/status
    /run/busybox poweroff -f
  `;
}

export function quote(word: string): string {
  return `'${word.replaceAll("'", String.raw`'\''`)}'`;
}
