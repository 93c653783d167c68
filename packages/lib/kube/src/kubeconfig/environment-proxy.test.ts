import assert from "node:assert/strict";
import { test } from "node:test";
import { environmentProxy } from "./environment-proxy.ts";

const PROXY = "http://proxy:3128";

test("NO_PROXY exempts a server as Go's httpproxy package documents", () => {
  for (const [noProxy, host, isExempt] of [
    ["", "api.corp.test", false],
    ["", "localhost", true],
    ["", "127.0.0.2", true],
    ["", "[::1]", true],
    ["*", "api.corp.test", true],
    ["corp.test", "corp.test", true],
    ["a.test, CORP.test", "api.corp.test", true],
    ["corp.test", "mycorp.test", false],
    [".corp.test", "corp.test", false],
    ["*.corp.test", "api.corp.test", true],
    ["corp.test:6443", "api.corp.test", true],
    ["corp.test:443", "api.corp.test", false],
    ["192.168.49.0/24", "192.168.49.2", true],
    ["192.168.49.0/24", "192.168.50.2", false],
    ["192.168.49.0/99,x/1,,", "192.168.49.2", false],
    ["49.2", "192.168.49.2", false],
    ["192.168.49.2:6443", "192.168.49.2", true],
    ["fd00::/8", "[fd00::1]", true],
    ["fd00:0::1", "[fd00::1]", true],
    ["[fd00::1]:443", "[fd00::1]", false],
  ] as const) {
    const proxy = environmentProxy(`https://${host}:6443`, { HTTPS_PROXY: PROXY, NO_PROXY: noProxy });
    assert.equal(proxy, isExempt ? undefined : PROXY, `${host} with ${noProxy}`);
  }
});

test("the server's scheme selects the variable, upper case wins, and a proxy's scheme defaults to http", () => {
  assert.equal(environmentProxy("https://api", { HTTP_PROXY: PROXY }), undefined);
  assert.equal(environmentProxy("http://api", { http_proxy: "proxy:3128" }), PROXY);
  assert.equal(environmentProxy("https://api", { HTTPS_PROXY: PROXY, https_proxy: "http://other" }), PROXY);
});
