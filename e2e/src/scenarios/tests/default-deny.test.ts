import { defaultDeny } from "../default-deny.ts";
import { scenarioTest } from "./scenario-test.ts";

scenarioTest(defaultDeny);
