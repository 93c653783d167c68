import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { testConfig } from "../testing/config.ts";

describe("dataplaneConfig()", () => {
  it("returns the documented defaults when nothing is set", () => {
    const config = testConfig({});
    assert.deepEqual(config.InterfacePrefix, ["cali"]);
    assert.equal(config.DefaultEndpointToHostAction, "DROP");
    assert.equal(config.NftablesFilterAllowAction, "ACCEPT");
    assert.equal(config.NftablesFilterDenyAction, "DROP");
    assert.equal(config.ipv6Support, true);
    assert.equal(config.VXLANPort, 4789);
    assert.equal(config.DeviceRouteProtocol, 3);
    assert.deepEqual(config.routePriority, { 4: 1024, 6: 1024 });
    assert.deepEqual([config.nftablesRefreshMs, config.routeRefreshMs], [undefined, 90_000]);
    assert.equal(config.LogPrefix, "calico-packet");
    assert.equal(config.LogActionRateLimit, undefined);
    assert.deepEqual(config.marks, {
      all: 0x1f000000,
      accept: 0x1000000,
      pass: 0x2000000,
      drop: 0x4000000,
      relay: 0x4000000,
      scratch0: 0x8000000,
      scratch1: 0x10000000,
      resolved: 0x10000000,
      foreign: 0x2000000,
    });
  });

  it("defaults to Calico's failsafe ports", () => {
    const config = testConfig({});
    const text = (ports: typeof config.FailsafeInboundHostPorts) =>
      ports.map(({ port, protocol }) => `${protocol}:${port}`);
    assert.deepEqual(text(config.FailsafeInboundHostPorts), [
      "tcp:22",
      "tcp:179",
      "tcp:2379",
      "tcp:2380",
      "tcp:5473",
      "tcp:5474",
      "tcp:6443",
      "tcp:6666",
      "tcp:6667",
      "udp:68",
    ]);
    assert.deepEqual(
      new Set(text(config.FailsafeOutboundHostPorts)),
      new Set([
        "udp:53",
        "udp:67",
        "tcp:179",
        "tcp:2379",
        "tcp:2380",
        "tcp:5473",
        "tcp:5474",
        "tcp:6443",
        "tcp:6666",
        "tcp:6667",
      ]),
    );
  });

  it("ignores the case of setting names and enum values", () => {
    const config = testConfig({ INTERFACEPREFIX: "cali, tap", defaultendpointtohostaction: "accept" });
    assert.deepEqual(config.InterfacePrefix, ["cali", "tap"]);
    assert.equal(config.DefaultEndpointToHostAction, "ACCEPT");
  });

  it("allocates mark bits from the lowest bit of the mask", () => {
    assert.deepEqual(testConfig({ NftablesMarkMask: "0xf0000010" }).marks, {
      all: 0xf0000010,
      accept: 0x10,
      pass: 0x10000000,
      drop: 0x20000000,
      relay: 0x20000000,
      scratch0: 0x40000000,
      scratch1: 0x80000000,
      resolved: 0x80000000,
      foreign: 0x10000000,
    });
  });

  it("parses failsafe ports with CIDRs, and 'none' as an empty list", () => {
    const config = testConfig({
      FailsafeInboundHostPorts: "tcp:10.0.0.0/8:22, udp:68,443,tcp:[fd00::/8]:22",
      FailsafeOutboundHostPorts: "none",
    });
    assert.deepEqual(config.FailsafeInboundHostPorts, [
      { protocol: "tcp", port: 22, net: "10.0.0.0/8" },
      { protocol: "udp", port: 68 },
      { protocol: "tcp", port: 443 },
      { protocol: "tcp", port: 22, net: "fd00::/8" },
    ]);
    assert.deepEqual(config.FailsafeOutboundHostPorts, []);
  });

  it("parses 'none' as the setting's zero value", () => {
    const config = testConfig({
      LogPrefix: "none",
      LogActionRateLimit: "none",
      DeviceRouteSourceAddress: "None",
      RouteRefreshInterval: "none",
      Ipv6Support: "none",
    });
    assert.deepEqual(
      [
        config.LogPrefix,
        config.LogActionRateLimit,
        config.DeviceRouteSourceAddress,
        config.routeRefreshMs,
        config.ipv6Support,
      ],
      ["", undefined, undefined, 0, false],
    );
  });

  it("converts intervals from seconds and disables negative intervals", () => {
    assert.equal(testConfig({ RouteRefreshInterval: "90" }).routeRefreshMs, 90_000);
    assert.equal(testConfig({ RouteRefreshInterval: "0.5" }).routeRefreshMs, 500);
    assert.equal(testConfig({ RouteRefreshInterval: "-1" }).routeRefreshMs, 0);
  });
});
