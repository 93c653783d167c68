import { after, before } from "node:test";
import { labTests } from "../../harness/lab/lab-test.ts";
import { clientTests } from "./client-tests.ts";
import { directoryTests, manifestTests } from "./manifest-tests.ts";
import { nameTests } from "./name-tests.ts";
import { serverTests } from "./server-tests.ts";
import { BadInputFixture } from "./fixture.ts";

labTests(import.meta.filename, () => {
  let fixture: BadInputFixture;
  before(async () => {
    fixture = await BadInputFixture.start();
  });
  after(() => fixture.stop());
  manifestTests(() => fixture);
  directoryTests(() => fixture);
  clientTests(() => fixture);
  nameTests(() => fixture);
  serverTests(() => fixture);
});
