import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { test } from "node:test";
import { kernelTests } from "@bulrush/testkit";
import { planThreading } from "../features/wireguard/threading.ts";
import { virtualDevices } from "./setting-files.ts";

/** Returns whether the kernel lets this process write `threaded`. Some kernels refuse that in a user namespace. */
function mayWriteThreaded(): boolean {
  try {
    writeFileSync("/sys/class/net/v0/threaded", "0");
    return true;
  } catch (error) {
    assert.equal((error as NodeJS.ErrnoException).code, "EPERM");
    return false;
  }
}

function defineTests(): void {
  // Mount sysfs for this network namespace. The inherited mount shows the host's interfaces.
  execFileSync("mount", ["-t", "sysfs", "sysfs", "/sys"]);
  const settings = virtualDevices();
  const skip = spawnSync("ethtool", ["--version"]).status !== 0 && "ethtool is not installed";

  test("virtualDevices() reads and writes threaded NAPI, and fails on devices without NAPI", { skip }, (t) => {
    // A veth with GRO uses NAPI, like a WireGuard device with a peer. The other end, without GRO, does not.
    execFileSync("ip", ["link", "add", "v0", "up", "type", "veth", "peer", "name", "v1"]);
    execFileSync("ethtool", ["-K", "v0", "gro", "on"]);
    if (!mayWriteThreaded()) return t.skip("this kernel does not let a user namespace set threaded NAPI; run as root");
    for (const enabled of [true, false]) {
      const value = enabled ? "1" : "0";
      assert.deepEqual(planThreading("v0", enabled, true, settings), { kind: "write", path: "v0/threaded", value });
      settings.write("v0/threaded", value);
      assert.equal(settings.read("v0/threaded"), value);
      assert.deepEqual(planThreading("v0", enabled, true, settings), { kind: "in-sync" });
    }
    assert.throws(() => settings.write("v1/threaded", "1"), { errno: -95 });
    assert.equal(settings.read("nothing/threaded"), undefined);
    assert.equal(planThreading("nothing", true, true, settings).kind, "unavailable");
    assert.throws(() => settings.write("nothing/threaded", "1"), { code: "ENOENT" });
  });
}

kernelTests(import.meta.filename, defineTests, { keepRoot: true });
