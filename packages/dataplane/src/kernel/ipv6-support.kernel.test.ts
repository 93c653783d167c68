import assert from "node:assert/strict";
import { test } from "node:test";
import { kernelTests } from "@bulrush/testkit";
import { testConfig } from "../testing/config.ts";
import { openHostKernel } from "./host-kernel.ts";
import { withSupportedIpv6 } from "./ipv6-support.ts";

kernelTests(import.meta.filename, () => {
  test("keeps IPv6 enabled if the kernel accepts IPv6 rules but has no IPv6 sysctls, and probes without writing", () => {
    const kernel = openHostKernel();
    try {
      const config = testConfig();
      // Simulate a kernel that was booted with ipv6.disable=1.
      const sysctls = {
        read: (path: string) => (path.startsWith("net/ipv6/") ? undefined : kernel.sysctls.read(path)),
        write: assert.fail,
      };
      const generation = kernel.nft.generation();
      assert.equal(withSupportedIpv6(config, { nft: kernel.nft, sysctls }, assert.fail), config);
      assert.equal(kernel.nft.generation(), generation);
    } finally {
      kernel.close();
    }
  });
});
