/**
 * Asks the console and `bulrushctl` about one fleet while it is healthy, lagging, hung and dead. The Typhas are processes,
 * so that they can be paused and killed. The tests run in order. Set BULRUSH_SCREENSHOTS to a directory to save every page.
 */
import assert from "node:assert/strict";
import { cpSync } from "node:fs";
import { join } from "node:path";
import { after, afterEach, before, describe, test } from "node:test";
import { buildConsole } from "@bulrush/console";
import { runCli } from "@bulrush/ctl/testing";
import { startTestManager } from "@bulrush/manager/testing";
import type { FleetView } from "@bulrush/proto/admin";
import type { FlowQuery } from "@bulrush/proto/flows";
import { testReport } from "@bulrush/proto/testing";
import type { SyncClient } from "@bulrush/sync-client";
import { startTestClient } from "@bulrush/sync-client/testing";
import { freePorts, tempDirectory, waitFor } from "@bulrush/testkit";
import type { Page } from "puppeteer-core";
import { writeManifest } from "../../harness/lab/write-manifest.ts";
import { REPOSITORY } from "../../harness/paths.ts";
import { launchTypha } from "../../harness/launcher.ts";
import type { Program } from "../../harness/program.ts";
import { calico } from "../../harness/resources.ts";
import { launchPage, skipWithoutBrowser, waitForText, watchFaults } from "./browser.ts";
import { answerQuery } from "./record.ts";
import { shopTraffic } from "./traffic.ts";

const ROUTES = {
  fleet: "fleet",
  node: "node?name=oak",
  map: "map?namespace=shop",
  flows: "flows",
  policies: "policies",
  explain: "explain?from=shop%2Fweb&to=shop%2Fdb&protocol=tcp&port=80",
};
/** What no page may say while the state of the agents is unknown. */
const CURRENT = /\bHealthy\b|\bConnected\b|Up to date|No problems found/;

describe("the console and bulrushctl", { skip: skipWithoutBrowser() }, () => {
  const [directory, site, logs] = [tempDirectory(), tempDirectory(), tempDirectory()];
  const stops: (() => Promise<unknown>)[] = [];
  const typhas: Program[] = [];
  const paused = new Set<string>();
  let admin: string;
  let url: string;
  let page: Page;
  let faults: string[];

  const status = (...flags: string[]) => runCli(["status", "--admin", admin, ...flags]);
  const fleetView = async () => JSON.parse((await status("-o", "json")).out) as FleetView;
  const textOf = async (selector: string) =>
    String(await page.evaluate(`document.querySelector("${selector}").innerText`));
  /** Changes only the fragment, so that the page keeps what it has loaded. */
  async function open(name: keyof typeof ROUTES): Promise<void> {
    await page.goto(`${url}#/${ROUTES[name]}`);
    await page.waitForSelector(`main.${name}-page`);
  }

  async function clientLag(node: string): Promise<string> {
    const script = `(() => {
      const table = document.querySelector("[aria-label=Clients]");
      const column = [...table.querySelectorAll("th")].findIndex((title) => /^Lag/i.test(title.innerText));
      const row = [...table.querySelectorAll("tbody tr")].find((each) => each.innerText.trim().startsWith("${node}"));
      return row?.cells[column].innerText;
    })()`;
    await page.waitForSelector("[aria-label=Clients]");
    return String(await (await page.waitForFunction(script)).jsonValue());
  }

  /** Checks that the Fleet page has the counts and the problems of `status`. */
  async function expectSameFleet(): Promise<void> {
    await open("fleet");
    await waitFor("the same fleet", async () => {
      const { agents, problems } = await fleetView();
      const text = await textOf("main");
      assert.match(
        text,
        new RegExp(`${agents.connected} of ${agents.expected}\\s+${agents.missing} missing, ${agents.lagging} lagging`),
      );
      const shown = (await textOf("[aria-label=Problems]")).match(/(?<=^(error|warning)\s+)\w+/gm) ?? [];
      assert.deepEqual(shown.toSorted(), problems.map(({ kind }) => kind).toSorted());
    });
  }

  async function visitEveryPage(state: string, check: () => Promise<void>): Promise<void> {
    for (const name of Object.keys(ROUTES) as (keyof typeof ROUTES)[]) {
      await open(name);
      await page.waitForFunction("!document.body.innerText.includes('Loading')");
      await check();
      const screenshots = process.env["BULRUSH_SCREENSHOTS"];
      if (screenshots) await page.screenshot({ path: join(screenshots, `${state}-${name}.png`), fullPage: true });
    }
  }

  async function expectOutage(state: string): Promise<void> {
    // The open page must take back what it showed, and must not blame the manager, which still answers.
    await page.waitForFunction("/No Typha responds/.test(document.querySelector('header').innerText)");
    await waitFor("the Node page to withdraw its state", async () =>
      assert.doesNotMatch(await textOf("body"), CURRENT),
    );
    const { code, out } = await status();
    assert.match(out, /^Bulrush is unhealthy\s+error: FleetUnknown: Typha: .*(no response|ECONNREFUSED)/);
    assert.equal(code, 1);
    await visitEveryPage(state, async () => {
      const text = await textOf("body");
      assert.match(text, /No Typha responds/);
      assert.doesNotMatch(text, CURRENT);
      assert.doesNotMatch(text, /Cannot reach the manager/);
    });
  }

  before(async () => {
    cpSync(join(REPOSITORY, "e2e/demo"), directory, { recursive: true });
    const ports = await freePorts(6);
    const servers = ports.slice(0, 3).map((port) => ({ host: "127.0.0.1", port }));
    const addresses = servers.map(({ host, port }) => `${host}:${port}`).join();
    for (const [i, { port }] of servers.entries()) {
      const env = {
        BULRUSH_DATASTORE_DIR: directory,
        TYPHA_REPLICANAME: `typha-${i + 1}`,
        TYPHA_SERVERPORT: String(port),
        TYPHA_ADMINPORT: String(ports[3 + i]),
        TYPHA_PEERS: addresses,
      };
      typhas.push(launchTypha({ env, logFile: join(logs, `${i}.log`) }));
    }
    admin = `http://127.0.0.1:${ports[3]}`;
    await buildConsole(site);
    for (const hostname of ["oak", "elm"]) {
      const onSequence = (sequence: number): void => void (paused.has(hostname) || client.ack(sequence));
      const options = { servers, hostname, nodeName: hostname, info: "bulrush-agent" };
      const client: SyncClient = startTestClient(
        { ...options, scope: { allPeers: false, namespaces: [] } },
        { onSequence },
      );
      client.report(testReport({ flowLogs: true }));
      stops.push(() => client.stop());
    }
    const settings = { MANAGER_TYPHAADDR: addresses, MANAGER_CONSOLEDIR: site };
    const manager = startTestManager({ after: (stop) => void stops.push(stop) }, {}, settings);
    const flows = shopTraffic();
    Object.assign(manager.record, { query: async (query: FlowQuery) => answerQuery(query, flows, {}) });
    url = `http://localhost:${(await manager.apiListening)?.port}/`;
    page = await launchPage();
    await page.setViewport({ width: 1280, height: 800 });
    faults = watchFaults(page);
    await waitFor("the manager is in sync", () => manager.state.status === "in-sync");
    assert.equal((await status("--wait")).code, 0);
  });
  afterEach(() => assert.deepEqual(faults.splice(0), []));
  after(async () => {
    await page.browser().close();
    for (const typha of typhas) await typha.stop("SIGKILL");
    for (const stop of stops) await stop();
  });

  test("agree on a healthy fleet, and on a verdict", async () => {
    await expectSameFleet();
    assert.equal(await clientLag("oak"), "0 ms");
    await visitEveryPage("healthy", async () => assert.match(await textOf("header"), /Healthy/));
    const { out } = await runCli(["explain", "-f", directory, "--from", "shop/web", "--to", "shop/db", "--port", "80"]);
    assert.match(out, /^deny/);
    await waitForText(page, /\bden(y|ied)\b/i);
  });

  test("the page of a source's node shows a denial at the destination, as the Flows page does", async () => {
    for (const name of ["flows", "node"] as const) {
      await open(name);
      await waitForText(page, /shop\/web\s+shop\/db\s+TCP 5432\s+denied/);
    }
  });

  test("agree on an agent that lags", async () => {
    paused.add("oak");
    writeManifest(join(directory, "new.json"), [
      calico("GlobalNetworkPolicy", "new", { ingress: [{ action: "Allow" }] }),
    ]);
    await waitFor("status to see the lag", async () => (await fleetView()).agents.lagging === 1);
    await expectSameFleet();
    const lagSeconds = async (): Promise<number> => {
      const { clients } = JSON.parse((await status("--clients", "-o", "json")).out);
      return clients.find(({ hostname }: { hostname: string }) => hostname === "oak").unappliedMs / 1000;
    };
    // The lag grows, so the page has to pass one reading of bulrushctl, and stay below the next.
    const earlier = await lagSeconds();
    const shownSeconds = async (): Promise<number> => {
      const [, value, unit] = /([\d.]+) (ms|s|min)/.exec(await clientLag("oak")) ?? [];
      return Number(value) * ({ ms: 0.001, s: 1, min: 60 }[unit ?? ""] ?? Number.NaN);
    };
    await waitFor("the page to show the lag", async () => (await shownSeconds()) >= earlier);
    assert.ok((await shownSeconds()) <= 1.5 * (await lagSeconds()));
    assert.equal(await clientLag("elm"), "0 ms");
    await open("node");
    await waitForText(page, /behind/);
  });

  test("agree that no Typha responds if all hang", async () => {
    for (const typha of typhas) typha.child.kill("SIGSTOP");
    await expectOutage("hung");
  });

  test("agree that no Typha responds if all are dead", async () => {
    for (const typha of typhas) typha.child.kill("SIGCONT");
    await open("node");
    await waitForText(page, /\bConnected\b/);
    for (const typha of typhas) await typha.stop("SIGKILL");
    await expectOutage("dead");
  });
});
