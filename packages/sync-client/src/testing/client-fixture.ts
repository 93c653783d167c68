import type { TestContext } from "node:test";
import type { SyncClientOptions } from "../options.ts";
import { type Fixture, startClient } from "./fixture.ts";
import { ScriptedServer } from "./scripted-server.ts";

interface ServerFixture extends Fixture {
  readonly server: ScriptedServer;
}

/** Starts a scripted server and a client that dials it. Both are stopped after the test. */
export async function startFixture(t: TestContext, overrides: Partial<SyncClientOptions> = {}): Promise<ServerFixture> {
  const server = await ScriptedServer.start();
  const fixture = startClient([server.address], overrides);
  t.after(async () => {
    await fixture.client.stop();
    await server.close();
  });
  return { ...fixture, server };
}
