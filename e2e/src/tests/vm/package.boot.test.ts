/**
 * Follows docs/how-to/standalone-host.md on a Debian guest with systemd, while UDP probes arrive from outside. The
 * tests share the guest, and each continues from the state that the previous one left.
 */
import assert from "node:assert/strict";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { copyFileSync, createReadStream, mkdirSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { basename, join } from "node:path";
import { after, before, describe, it } from "node:test";
import { kernelTests, tempDirectory, waitFor } from "@bulrush/testkit";
import { progress } from "@bulrush/testkit/tools/cache";
import { execa } from "execa";
import { buildBundle } from "../../harness/bundle.ts";
import { REPOSITORY } from "../../harness/paths.ts";
import { expectOutput, readStep } from "../../harness/shell-blocks.ts";
import { bootDebian, type DebianGuest, GUEST, HOST_ADDRESS } from "../../harness/vm/debian-guest.ts";

/** In ascending order. The package managers must not take the release for a downgrade. */
const [OLD, NEW] = ["1.0.0-rc.1", "1.0.0"];
const RELEASE_URL = `http://${HOST_ADDRESS}:8080`;
const PORTS = { denied: 3306, allowed: 443, dhcpv6: 546 };
const PROBE_INTERVAL_MS = 100;
const WAIT = { timeoutMs: 10 * 60_000, intervalMs: 500 };
const UNIT = "bulrush-agent.service";
const MANAGER = "bulrush-manager.service";
const TYPHA = "bulrush-typha.service";
const AS_NOBODY = "setpriv --reuid 65534 --regid 65534 --clear-groups";
const POLICY = "/etc/bulrush/policy/host.yaml";

/** These units start before udev creates the interface. Only the shutdown stops them. */
const EARLY = "[Unit]\nDefaultDependencies=no\nBefore=systemd-udev-trigger.service network-pre.target\n";
const PROBE_UNITS = {
  "etc/systemd/system/listener@.socket": `${EARLY}[Socket]\nListenDatagram=%i\n`,
  "etc/systemd/system/listener@.service": `[Unit]\nDefaultDependencies=no
    [Service]\nExecStart=/bin/cat\nStandardInput=socket\nStandardOutput=file:/dev/ttyS1\n`,
  "etc/systemd/system/sender.service": `${EARLY}[Service]\nExecStart=/bin/bash /etc/sender.sh\nStandardError=null\n`,
  "etc/sender.sh": `exec 3<> <(:); while :; do echo >/dev/udp/${HOST_ADDRESS}/${PORTS.denied}; read -t 0.5 -u 3; done`,
};
const DENY_EGRESS = JSON.stringify({
  apiVersion: "projectcalico.org/v3",
  kind: "GlobalNetworkPolicy",
  metadata: { name: "deny-egress" },
  spec: { order: 1, egress: [{ action: "Deny", protocol: "UDP", destination: { ports: [PORTS.denied] } }] },
});

/** Builds both versions of the packages, and returns the directory that holds them. */
async function buildRelease(): Promise<string> {
  const [payload, outDirectory] = [await buildBundle(), tempDirectory()];
  mkdirSync(join(payload, "libexec"));
  copyFileSync(process.execPath, join(payload, "libexec/node"));
  const script = `import { buildPackages } from "./scripts/release/packages.ts";
    await buildPackages(JSON.parse(process.argv[1]));`;
  for (const version of [OLD, NEW]) {
    const options = JSON.stringify({ version, arch: "amd64", payload, outDirectory });
    await execa({ cwd: REPOSITORY })`${process.execPath} --conditions=bulrush-source --eval ${script} ${options}`;
  }
  const { stdout } = await execa("sha256sum bulrush-*", { cwd: outDirectory, shell: true });
  writeFileSync(join(outDirectory, "SHA256SUMS"), `${stdout}\n`);
  return outDirectory;
}

kernelTests(import.meta.filename, () => {
  describe("the bulrush-agent package", () => {
    const sockets = { ipv4: createSocket("udp4"), ipv6: createSocket("udp6") };
    const downloads = createServer((request, response) =>
      createReadStream(join(release, basename(request.url ?? ""))).pipe(response),
    );
    let release: string;
    let guest: DebianGuest;
    let timer: NodeJS.Timeout | undefined;
    /** The number of the latest round of probes. Each probe carries it. */
    let round = 0;
    /** The number of denied packets that have left the guest. */
    let escaped = 0;

    function sendProbes(): void {
      round++;
      for (const family of ["ipv4", "ipv6"] as const)
        for (const [kind, port] of Object.entries(PORTS))
          if (kind === "denied" || round % 10 === 0)
            sockets[family].send(`${kind}/${family} ${round}\n`, port, GUEST[family], () => {});
    }

    /** Starts an observation. The result lists the kinds of probes that have been sent and delivered since. */
    function observe(): () => string[] {
      const since = { round, escaped };
      return () => {
        const probes = [...guest.serialOutput().matchAll(/^(\S+) (\d+)\r?\n/gm)];
        const kinds = probes.flatMap(([, kind = "", number]) => (Number(number) > since.round ? kind : []));
        return [...new Set(kinds), ...(escaped > since.escaped ? ["denied/egress"] : [])].sort();
      };
    }

    async function expectDelivered(...kinds: string[]): Promise<void> {
      const delivered = observe();
      await waitFor(
        "probes",
        () =>
          assert.deepEqual(
            kinds.filter((kind) => !delivered().includes(kind)),
            [],
          ),
        WAIT,
      );
    }

    const denied = (kinds: string[]): string[] => kinds.filter((kind) => kind.startsWith("denied"));
    const expectOpen = (): Promise<void> => expectDelivered("denied/ipv4", "denied/ipv6", "denied/egress");
    const expectAllowed = (): Promise<void> => expectDelivered("allowed/ipv4", "allowed/ipv6", "dhcpv6/ipv6");

    /** Waits until the policy is in force. */
    async function waitForPolicy(): Promise<void> {
      const check = async (): Promise<void> => {
        const delivered = observe();
        await expectAllowed();
        await expectAllowed();
        assert.deepEqual(denied(delivered()), []);
      };
      await waitFor("the policy", check, WAIT);
    }

    /** Asserts that no denied packet passes during `action`, and that allowed packets pass after it. */
    async function staysClosed(action: () => Promise<unknown>): Promise<void> {
      const delivered = observe();
      await action();
      await expectAllowed();
      assert.deepEqual(denied(delivered()), []);
    }

    async function runGuide(step: string, version = NEW): Promise<void> {
      progress(`Guide: ${step}`);
      const variables = `RELEASE_URL=${RELEASE_URL} VERSION=${version} INTERFACE=${GUEST.interface} TYPHA=localhost ETCD=none`;
      for (const block of readStep(step))
        expectOutput(block, await guest.shell(`cd /tmp; ${variables}\n${block.script}`));
    }

    const show = (property: string, unit = UNIT): Promise<string> =>
      guest.shell(`systemctl show --value --property=${property} ${unit}`);

    const waitUntil = (script: string): Promise<string> => guest.shell(`until ${script}; do sleep 2; done`);

    before(async () => {
      progress("Building the packages");
      release = await buildRelease();
      progress("Booting Debian");
      const listeners = Object.values(PORTS).map((port) => `listener@${port}.socket`);
      guest = await bootDebian(PROBE_UNITS, [...listeners, "sender.service"]);
      await once(downloads.listen(8080), "listening");
      sockets.ipv4.on("message", () => escaped++).bind(PORTS.denied);
      timer = setInterval(sendProbes, PROBE_INTERVAL_MS);
    });

    after(async () => {
      clearInterval(timer);
      for (const socket of [...Object.values(sockets), downloads]) socket.close();
      await guest.stop();
    });

    it("blocks nothing and leaves forwarding off when it is installed without policy", async () => {
      await runGuide("package-install", OLD);
      assert.equal(await show("ActiveState"), "active");
      await expectOpen();
      assert.equal(
        await guest.shell("cat /proc/sys/net/ipv4/ip_forward /proc/sys/net/ipv6/conf/all/forwarding"),
        "0\n0",
      );
    });

    it("enforces the guide's policy inside the unit's sandbox, without a warning", async () => {
      await runGuide("package-policy");
      await guest.shell(`echo '${DENY_EGRESS}' >/etc/bulrush/policy/egress.json`);
      await waitForPolicy();
      await runGuide("package-verify");
      assert.equal(await guest.shell("cat /proc/sys/net/netfilter/nf_conntrack_acct"), "1");
      assert.doesNotMatch(await guest.shell(`journalctl -u ${UNIT}`), /Failed|EPERM|EACCES|EROFS/);
      assert.equal(await guest.shell(`systemd-analyze verify ${UNIT}`), "");
      // The scale is 0 to 100, and a unit without a sandbox has 96.
      await guest.shell(`systemd-analyze security --threshold=30 ${UNIT}`);
    });

    it("records denied flows in a local manager, which reads root's private manifests without being root", async () => {
      await guest.shell(`chmod 600 ${POLICY}; systemctl restart ${MANAGER}`);
      await waitUntil(`bulrushctl flows | grep -w ${PORTS.denied}`);
      assert.match(await guest.shell("curl -fsS localhost:9087/"), /<html/);
      assert.match(await guest.shell(`${AS_NOBODY} curl -sS localhost:9087/api/v1/snapshot/felix`), /not user 65534/);
      assert.notEqual(await guest.shell(`stat -c %u /proc/${await show("MainPID", MANAGER)}/`), "0");
      // The guest has no ss. The kernel prints ports in hexadecimal, 127.0.0.1 as 0100007F and LISTEN as 0A.
      const table = await guest.shell("cat /proc/net/tcp /proc/net/tcp6");
      for (const port of [5474, 9087])
        assert.deepEqual(table.match(new RegExp(`\\w+(?=:${port.toString(16)} \\S+ 0A )`, "gi")), ["0100007F"]);
      assert.doesNotMatch(await guest.shell(`journalctl -u ${MANAGER}`), /Failed|EPERM|EACCES|EROFS/);
      assert.equal(await guest.shell(`systemd-analyze verify ${MANAGER}`), "");
      await guest.shell(`systemd-analyze security --threshold=30 ${MANAGER}`);
    });

    it("leaves Typha off, and runs it without privileges: on loopback, and then with the guide's mutual TLS", async () => {
      assert.deepEqual(
        [await show("UnitFileState", TYPHA), await show("ActiveState", TYPHA)],
        ["disabled", "inactive"],
      );
      await guest.shell(`chmod 644 ${POLICY}; systemctl start ${TYPHA}`);
      // The local agent reads the directory itself, so Typha misses it.
      await waitUntil("{ bulrushctl status || true; } | grep 'Typhas: *1 of 1 ready'");
      assert.deepEqual((await guest.shell("cat /proc/net/tcp /proc/net/tcp6")).match(/\w+(?=:1561 \S+ 0A )/g), [
        "0100007F",
      ]);
      const watch = "bulrushctl debug watch --syncer felix --once --timeout 60";
      assert.match(await guest.shell(watch), /uplink/);
      assert.match(await guest.shell(`! ${AS_NOBODY} ${watch} 2>&1`), /not user 65534/);
      await guest.shell(`bulrushctl status --socket /var/run/calico/bulrush-agent.sock; systemctl stop ${TYPHA}`);

      await runGuide("typha-certificates");
      await runGuide("typha-configure");
      await guest.shell("sed -i -e 's/= etcdv3/= file/' -e /^Etcd/d /etc/bulrush/typha.cfg");
      await runGuide("typha-enable");
      await waitUntil("{ bulrushctl status || true; } | grep 'Certificates: earliest'");
      const pid = await show("MainPID", TYPHA);
      assert.match(await guest.shell(`cat /proc/${pid}/status`), /^Uid:\s+[1-9][^]*^CapBnd:\s+0+$/m);
      await guest.shell(`echo 'MaxConnectionsUpperLimit = 77' >>/etc/bulrush/typha.cfg; systemctl reload ${TYPHA}`);
      await waitUntil("bulrushctl limits | grep '^limit *77 '");
      assert.doesNotMatch(await guest.shell(`journalctl -u ${TYPHA}`), /Failed|EPERM|EACCES|EROFS/);
      assert.equal(await guest.shell(`systemd-analyze verify ${TYPHA}`), "");
      await guest.shell(`systemd-analyze security --threshold=30 ${TYPHA}`);
      // The healthy local agent must not answer for a replica that is down.
      await guest.shell(`systemctl stop ${TYPHA}`);
      assert.match(await guest.shell("! bulrushctl status 2>&1"), /systemctl status bulrush-typha/);
      await guest.shell(`systemctl disable --now ${TYPHA}; rm -r /etc/bulrush/tls`);
    });

    it("passes no denied packet during a reboot, with an address from DHCP and nftables.service enabled", async () => {
      await staysClosed(async () => {
        await guest.shell(`cp ${POLICY} /root; sed -i 's/interfaceName: [^ ]*/expectedIPs: [${GUEST.ipv4}]/' ${POLICY}
          grep -q expectedIPs ${POLICY}; grep -q '^flush ruleset' /etc/nftables.conf; systemctl enable nftables`);
        await runGuide("package-verify");
        await guest.reboot();
      });
      const journal = await guest.shell("journalctl --boot --output=cat _PID=1 + _SYSTEMD_UNIT=bulrush-agent.service");
      // nftables.service can finish before the journal starts.
      const flushedUs = Number(await show("ActiveEnterTimestampMonotonic", "nftables.service"));
      const startedUs = Number(await show("InactiveExitTimestampMonotonic"));
      assert(flushedUs > 0 && flushedUs <= startedUs, "The agent must start after nftables.service");
      assert.match(journal, /Initial policy programming complete[^]*Reached target network-pre/);
      assert.doesNotMatch(journal, /ordering cycle/);
      assert.equal(await show("NRestarts"), "0");
    });

    it("restores its rules after nftables.service flushes them", async () => {
      await guest.shell("systemctl disable --now nftables");
      await waitForPolicy();
    });

    it("boots closed but reachable on port 22 if the agent hangs, and recovers by itself", async () => {
      await staysClosed(async () => {
        await guest.shell(`cp /root/host.yaml ${POLICY}; mkdir /etc/systemd/system/${UNIT}.d; cd /etc/systemd/system/${UNIT}.d
          echo 'Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0)' >/etc/hang.cjs
          printf '[Service]\\nEnvironment=NODE_OPTIONS=--require=/etc/hang.cjs\\nTimeoutStartSec=30\\n' >hang.conf`);
        await guest.reboot();
        await waitUntil("systemctl is-active multi-user.target");
        const delivered = observe();
        await expectDelivered("dhcpv6/ipv6");
        await expectDelivered("dhcpv6/ipv6");
        assert.deepEqual(delivered(), ["dhcpv6/ipv4", "dhcpv6/ipv6"]);
        await runGuide("package-diagnose");
        await guest.shell(`journalctl --boot -u ${UNIT} | grep "result 'timeout'"; : >/etc/hang.cjs`);
        // A reload gives the running process the guest's long default timeout, so the hung one must be gone first.
        await waitUntil(`[ "$(systemctl show --value -p NRestarts ${UNIT})" -gt ${await show("NRestarts")} ]`);
        await guest.shell(`rm -r /etc/systemd/system/${UNIT}.d; systemctl daemon-reload`);
      });
    });

    it("passes denied packets after a reboot with the unit disabled", async () => {
      await guest.shell(`systemctl disable ${UNIT}`);
      await guest.reboot();
      await expectOpen();
      await guest.shell(`systemctl enable --now ${UNIT}`);
      await waitForPolicy();
    });

    it("restarts the agent when a change of settings requires it", async () => {
      const settings = JSON.stringify({
        apiVersion: "projectcalico.org/v3",
        kind: "FelixConfiguration",
        metadata: { name: "default" },
        spec: { workloadSourceSpoofing: "Any" },
      });
      await staysClosed(async () => {
        await guest.shell(`echo '${settings}' >/etc/bulrush/policy/settings.json`);
        await waitUntil(`[ "$(systemctl show --value -p NRestarts ${UNIT})" = 1 ] && systemctl is-active ${UNIT}`);
      });
    });

    it("keeps the rules and the edited settings through a stop and an upgrade", async () => {
      await staysClosed(async () => {
        await guest.shell(`echo FELIX_LOGPREFIX=edited >>/etc/bulrush/agent.env; systemctl stop ${UNIT}`);
        await expectAllowed();
        await runGuide("package-install", NEW);
      });
      assert.equal(await guest.shell("dpkg-query --show bulrush-agent"), `bulrush-agent\t${NEW}`);
      assert.deepEqual(
        [await show("UnitFileState", TYPHA), await show("ActiveState", TYPHA)],
        ["disabled", "inactive"],
      );
      assert.match(await guest.shell(`cat /proc/${await show("MainPID")}/environ`), /FELIX_LOGPREFIX=edited/);
    });

    it("removes its rules and state when it is uninstalled, and keeps the policy", async () => {
      await runGuide("package-uninstall");
      await expectOpen();
      assert.equal(await guest.shell("nft list ruleset"), "");
      assert.equal(
        await guest.shell("find /etc /usr /var/lib -xdev -name '*bulrush*'; ls /etc/bulrush"),
        "/etc/bulrush\npolicy",
      );
    });

    // Debian's rpm runs the scriptlets, but its database has none of the dependencies.
    it("installs, upgrades and uninstalls as an rpm", async () => {
      const install = (version: string): Promise<string> =>
        guest.shell(`curl -fsS -o /tmp/agent.rpm ${RELEASE_URL}/bulrush-agent-${version}.x86_64.rpm
          rpm --upgrade --nodeps /tmp/agent.rpm; systemctl is-enabled ${UNIT}; systemctl is-active ${UNIT}
          systemctl is-enabled ${MANAGER}; systemctl is-active ${MANAGER}`);
      await install(OLD);
      await waitForPolicy();
      const pid = await show("MainPID");
      await guest.shell("echo FELIX_LOGPREFIX=edited >>/etc/bulrush/agent.env");
      await staysClosed(() => install(NEW));
      assert.notEqual(await show("MainPID"), pid);
      await guest.shell("grep edited /etc/bulrush/agent.env; rpm --erase bulrush-agent");
      await expectOpen();
      assert.equal(await guest.shell("nft list ruleset; find /etc/systemd /usr /var/lib -xdev -name '*bulrush*'"), "");
    });
  });
});
