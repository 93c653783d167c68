/** The console of a manager that checks tokens. The tests run in order, in one tab. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { after, afterEach, before, describe, test } from "node:test";
import { buildConsole } from "@bulrush/console";
import type { KubeTransport } from "@bulrush/kube";
import { startTestManager } from "@bulrush/manager/testing";
import { ADMIN_AUDIENCE } from "@bulrush/proto/admin";
import { FakeCluster } from "@bulrush/server-runtime/testing";
import { tempDirectory, waitFor } from "@bulrush/testkit";
import type { Page } from "puppeteer-core";
import { REPOSITORY } from "../../harness/paths.ts";
import { launchPage, rowsOf, skipWithoutBrowser, waitForText, watchFaults } from "./browser.ts";

const VIEWER = "system:serviceaccount:kube-system:bulrush-viewer";
const TENANT = "system:serviceaccount:shop:reader";
const POLICIES = /If no tier decides/;

describe("signing in to the console", { skip: skipWithoutBrowser() }, () => {
  const cluster = new FakeCluster();
  const stops: (() => Promise<void>)[] = [];
  let page: Page;
  let faults: string[];

  const navigation = () => page.evaluate("[...document.querySelectorAll('nav a')].map((link) => link.innerText)");
  async function signIn(token: string): Promise<void> {
    await (await page.waitForSelector("input[type=password]"))?.focus();
    await page.keyboard.sendCharacter(token);
    await Promise.all([page.waitForNavigation(), page.keyboard.press("Enter")]);
  }

  before(async () => {
    cluster.allows = ({ user, resourceAttributes }) =>
      user === VIEWER || (user === TENANT && resourceAttributes["namespace"] === "shop");
    const site = tempDirectory();
    await buildConsole(site);
    const manager = startTestManager(
      { after: (stop) => void stops.push(stop) },
      {
        datastore: { type: "file", directory: join(REPOSITORY, "e2e/demo") },
        openKubernetes: async () => ({ fetch: cluster.fetch, close() {} }) as KubeTransport,
        isInCluster: true,
      },
      { MANAGER_CONSOLEDIR: site, MANAGER_RESTOREEXPIRED: "false" },
    );
    await waitFor("the manager is in sync", () => manager.state.status === "in-sync");
    page = await launchPage();
    faults = watchFaults(page);
    await page.goto(`http://localhost:${(await manager.apiListening)?.port}/#/policies`);
  });
  afterEach(() => assert.deepEqual(faults.splice(0), []));
  after(async () => {
    await page.browser().close();
    for (const stop of stops) await stop();
  });

  test("says how to get a token, and refuses a forged and an expired one", async () => {
    await waitForText(page, /Sign in[^]*A bearer token is required.*kubectl -n kube-system create token/);
    for (const token of [cluster.forge(VIEWER, ADMIN_AUDIENCE), cluster.issue(VIEWER, ADMIN_AUDIENCE, { exp: 1 })]) {
      await signIn(await token);
      await waitForText(page, /Sign in[^]*create token/);
      assert.doesNotMatch(await page.content(), /A bearer token is required|shop/);
    }
  });

  test("opens the requested page, and hides it when the token is no longer valid", async () => {
    const token = await cluster.issue(VIEWER, ADMIN_AUDIENCE);
    await signIn(token);
    await waitForText(page, POLICIES);
    assert.deepEqual(await navigation(), ["Map", "Flows", "Policies", "Explain"]);
    // The API server treats a token that has expired like one that it does not know.
    cluster.tokens.delete(token);
    await waitForText(page, /Sign in/);
    assert.doesNotMatch(await page.content(), POLICIES);
  });

  test("shows a tenant only its namespace, and lets it change to another token", async () => {
    await signIn(await cluster.issue(TENANT, ADMIN_AUDIENCE));
    await waitForText(page, /Ingress isolated/i);
    assert.deepEqual(await navigation(), ["Map", "Flows", "Policies"]);
    assert.deepEqual(
      (await rowsOf(page, "Isolated workloads")).map(([namespace]) => namespace),
      ["shop"],
    );
    assert.doesNotMatch(await page.content(), POLICIES);
    await page.click("header summary");
    await signIn(await cluster.issue(VIEWER, ADMIN_AUDIENCE));
    await waitForText(page, POLICIES);
  });
});
