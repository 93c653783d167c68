import { bareHost } from "../bare-host.ts";
import { scenarioTest } from "./scenario-test.ts";

scenarioTest(bareHost);
