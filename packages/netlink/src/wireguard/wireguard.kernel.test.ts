import assert from "node:assert/strict";
import { test } from "node:test";
import { must } from "@bulrush/base";
import { kernelTests } from "@bulrush/testkit";
import { hasErrno, isNotFound } from "../errors.ts";
import { openRouteConnection } from "../route/open-route-connection.ts";
import { wireguardCompliance } from "../testing/wireguard-compliance.ts";
import { openWireguard } from "./open-wireguard.ts";

/** Creates the device wg0. Returns false if the kernel lacks WireGuard (CONFIG_WIREGUARD). */
function addDevice(): boolean {
  const routes = openRouteConnection();
  try {
    routes.write({ kind: "add-link", plain: { name: "wg0", kind: "wireguard" } });
    return true;
  } catch (error) {
    assert.ok(hasErrno(error, "EOPNOTSUPP"), String(error));
    return false;
  } finally {
    routes.close();
  }
}

function removeDevice(): void {
  const routes = openRouteConnection();
  try {
    routes.write({ kind: "delete-link", link: "wg0" });
  } catch (error) {
    assert.ok(isNotFound(error) || hasErrno(error, "ENODEV"), String(error));
  } finally {
    routes.close();
  }
}

kernelTests(import.meta.filename, () => {
  const skip = !addDevice() && "this kernel has no WireGuard";
  test("openWireguard() returns undefined on a kernel without WireGuard", {
    skip: skip === false && "this kernel has WireGuard",
  }, () => {
    assert.equal(openWireguard(), undefined);
  });
  wireguardCompliance(() => {
    removeDevice();
    assert.ok(addDevice());
    return must(openWireguard(), "a WireGuard connection");
  }, skip);
  test("device() returns undefined for a non-WireGuard device", { skip }, () => {
    const wireguard = openWireguard();
    assert.equal(wireguard?.device("lo"), undefined);
    wireguard?.close();
  });
});
