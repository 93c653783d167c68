/**
 * A Debian 12 machine in QEMU that boots systemd from a disk. It keeps its disk across reboots. Use it
 * only inside `kernelTests`, because it adds a TAP device and a DHCP server to the caller's network namespace.
 */
import assert from "node:assert/strict";
import { existsSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { connect } from "node:net";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { tempDirectory, waitFor } from "@bulrush/testkit";
import { cached } from "@bulrush/testkit/tools/cache";
import { execa } from "execa";
import { buildInitramfs, machineOptions, quote } from "./guest.ts";
import { type GuestKernel, guestKernel } from "./kernel.ts";

const PACKAGES = "systemd-sysv,udev,kmod,nftables,curl,openssl,rpm";
const MAC = "52:54:00:00:00:02";
const TAP = "tap0";
const WAIT_MS = 15 * 60_000;

export const HOST_ADDRESS = "192.0.2.1";
/** The guest gets `ipv4` by DHCP. `ipv6` is its link-local address, which works as soon as the link is up. */
export const GUEST: Readonly<Record<"interface" | "ipv4" | "ipv6", string>> = {
  // udev loads the driver and renames eth0.
  interface: "ens5",
  ipv4: "192.0.2.2",
  ipv6: `fe80::5054:ff:fe00:2%${TAP}`,
};

const BASE_FILES = {
  "etc/hostname": "web-1\n",
  "etc/hosts": "127.0.0.1 localhost web-1\n",
  "etc/systemd/network/uplink.network": "[Match]\nName=en*\n[Network]\nDHCP=ipv4\nIPv6AcceptRA=no\n",
  // A root shell stands in for SSH, on its port.
  "etc/systemd/system/shell.socket": "[Socket]\nListenStream=22\nAccept=yes\n",
  "etc/systemd/system/shell@.service": "[Service]\nExecStart=-/bin/bash\nStandardInput=socket\n",
};

/** Returns the path of the guest's disk image. The first call needs root and the network. */
export async function debianDisk({ release, root: kernelRoot }: GuestKernel): Promise<string> {
  const directory = await cached("debian-disk", [PACKAGES, release], async (target) => {
    const root = join(target, "root");
    const run = execa({ timeout: 30 * 60_000, stdin: "ignore" });
    await run`unshare --mount-proc --pid --kill-child mmdebstrap --variant=apt --include=${PACKAGES} bookworm ${root}`;
    await run`cp -a ${join(kernelRoot, "lib/modules")} ${join(root, "usr/lib")}`;
    await run`mke2fs -q -t ext4 -E lazy_itable_init=0 -d ${root} ${join(target, "disk.img")} 2G`;
    rmSync(root, { recursive: true });
  });
  return join(directory, "disk.img");
}

export interface DebianGuest {
  /** Runs a bash script as root over TCP port 22. Returns its output and standard error, and rejects if it fails. */
  shell(script: string): Promise<string>;
  /** Reboots, and waits until the shell answers again. */
  reboot(): Promise<void>;
  /** Returns everything that the guest has written to /dev/ttyS1, in all boots. */
  serialOutput(): string;
  stop(): Promise<void>;
}

/**
 * Boots the guest and waits until its shell answers.
 *
 * @param files Contents by path relative to the guest's root. They are written before each boot.
 * @param units The units to start in each boot.
 */
export async function bootDebian(
  files: Readonly<Record<string, string>>,
  units: readonly string[],
): Promise<DebianGuest> {
  const kernel = await guestKernel();
  const directory = tempDirectory();
  const [consoleLog, serialLog] = [join(directory, "console.log"), join(directory, "serial.log")];
  const initramfs = await buildInitramfs(kernel, directory, {
    init: "disk-init.sh",
    modules: ["virtio_blk", "ext4"],
    files: Object.fromEntries(
      Object.entries({ ...BASE_FILES, ...files }).map(([path, body]) => [`files/${path}`, body]),
    ),
  });
  // The permanent neighbor entry keeps IPv4 packets flowing while the guest cannot answer ARP.
  await execa({
    input: `link set lo up
      tuntap add ${TAP} mode tap
      address add ${HOST_ADDRESS}/24 dev ${TAP}
      link set ${TAP} up
      neighbor add ${GUEST.ipv4} lladdr ${MAC} dev ${TAP} nud permanent\n`,
  })`ip -batch -`;
  const dhcpConfig = join(directory, "udhcpd.conf");
  const dhcpLines = [
    `interface ${TAP}`,
    `start ${GUEST.ipv4}`,
    `end ${GUEST.ipv4}`,
    `static_lease ${MAC} ${GUEST.ipv4}`,
  ];
  writeFileSync(dhcpConfig, [...dhcpLines, "option subnet 255.255.255.0", "lease_file /dev/null", ""].join("\n"));

  const commandLine = [
    "console=ttyS0 quiet panic=-1 mitigations=off no5lvl cryptomgr.notests systemd.getty_auto=no systemd.journald.forward_to_console",
    // Emulation is tens of times slower than hardware.
    `systemd.default_timeout_start_sec=${WAIT_MS / 1000}`,
    ...["systemd-networkd.service", "shell.socket", ...units].map((unit) => `systemd.wants=${unit}`),
    ...["getty.target", "timers.target", "e2scrub_reap.service"].map((unit) => `systemd.mask=${unit}`),
  ];
  const disk = join(directory, "disk.img");
  await execa`cp --reflink=auto ${await debianDisk(kernel)} ${disk}`;
  const options = [
    [...machineOptions(), "-m", "1G", "-kernel", kernel.image, "-initrd", initramfs, "-append", commandLine.join(" ")],
    // Each boot gets a new process, because emulation is several times slower after a reset.
    ["-no-reboot", "-drive", `file=${disk},format=raw,if=virtio,cache=unsafe`],
    ["-netdev", `tap,id=uplink,ifname=${TAP},script=no,downscript=no`],
    ["-device", `virtio-net-pci,netdev=uplink,mac=${MAC},addr=5,romfile=`, "-device", "virtio-rng-pci"],
    ["-chardev", `file,id=serial,path=${serialLog},append=on`],
    ["-serial", `file:${consoleLog}`, "-serial", "chardev:serial"],
  ].flat();
  const start = (...command: string[]) =>
    execa("setpriv", ["--pdeathsig", "SIGKILL", ...command], { stdin: "ignore", reject: false });
  const read = (path: string): string => (existsSync(path) ? readFileSync(path, "utf8") : "");
  const dhcp = start(kernel.busybox, "udhcpd", "-f", dhcpConfig);
  const startQemu = () => start("qemu-system-x86_64", ...options);
  let qemu = startQemu();

  const wait = { timeoutMs: WAIT_MS, intervalMs: 1000, diagnostics: () => read(consoleLog).slice(-4000) };
  const waitForBoot = async (): Promise<void> => {
    let failure: string | undefined;
    void Promise.race([dhcp, qemu]).then(({ command, stderr }) => (failure = `${command} exited:\n${stderr}`));
    const onRetry = (): void => assert.equal(failure, undefined);
    await waitFor("the guest to boot", () => shell("true", 30_000), { ...wait, onRetry });
  };
  await waitForBoot();
  return {
    shell: (script) => shell(script, WAIT_MS),
    async reboot() {
      // The shell is stopped before it can report a status.
      await shell("systemctl reboot", 60_000).catch(() => {});
      await waitFor("the guest to shut down", () => qemu.nodeChildProcess.exitCode !== null, wait);
      qemu = startQemu();
      await waitForBoot();
    },
    serialOutput: () => read(serialLog),
    async stop() {
      for (const child of [dhcp, qemu]) child.kill();
      await Promise.all([dhcp, qemu]);
    },
  };
}

async function shell(script: string, timeoutMs: number): Promise<string> {
  const socket = connect({ host: GUEST.ipv4, port: 22, signal: AbortSignal.timeout(timeoutMs) });
  socket.end(`bash -euo pipefail -c ${quote(script)} </dev/null 2>&1; echo "status $?"\n`);
  const reply = await text(socket);
  assert(reply.endsWith("status 0\n"), `Failed in the guest:\n${script}\n${reply}`);
  return reply.slice(0, -"status 0\n".length).trimEnd();
}
