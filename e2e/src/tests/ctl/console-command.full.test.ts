import assert from "node:assert/strict";
import { existsSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { buildConsole } from "@bulrush/console";
import { startTestManager } from "@bulrush/manager/testing";
import { tempDirectory, waitFor } from "@bulrush/testkit";
import { execa } from "execa";
import { installCtl } from "../../harness/bundle.ts";
import { launchPage, skipWithoutBrowser } from "../console/browser.ts";

test("bulrushctl console signs a browser in without putting the key in its arguments", {
  skip: skipWithoutBrowser(),
}, async (t) => {
  const [site, bin] = [tempDirectory(), tempDirectory()];
  await buildConsole(site);
  const adminPort = (await startTestManager(t, {}, { MANAGER_CONSOLEDIR: site }).apiListening)?.port;
  // Records the address that the desktop would open.
  const opened = join(bin, "opened");
  writeFileSync(join(bin, "xdg-open"), `#!/bin/sh\nprintf %s "$1" >${opened}\n`, { mode: 0o755 });
  const argv = ["console", "--admin", `http://localhost:${adminPort}`];
  const command = execa(await installCtl(), argv, { env: { PATH: `${bin}:${process.env["PATH"]}` }, reject: false });
  t.after(() => command.kill());
  const url = await waitFor("the browser to open", () => readFileSync(opened, "utf8") || assert.fail("empty"));
  assert.equal(statSync(fileURLToPath(url)).mode & 0o077, 0);

  const page = await launchPage();
  t.after(() => page.browser().close());
  await page.goto(url);
  await waitFor("the map, without a page about Typha", async () =>
    assert.match(
      String(await page.evaluate("document.body.innerText")),
      /Map\s+Flows\s+Policies\s+Explain\s(?!\s*Fleet)[\s\S]*All namespaces/,
    ),
  );
  command.kill("SIGINT");
  const { exitCode, stdout } = await command;
  assert.equal(exitCode, 0);
  const key = new URL(stdout).hash.slice(1);
  assert.deepEqual(
    [url.includes(key), page.url().includes(key), existsSync(fileURLToPath(url))],
    [false, false, false],
  );
});
