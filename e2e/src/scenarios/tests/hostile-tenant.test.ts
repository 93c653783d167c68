import { hostileTenant } from "../hostile-tenant/scenario.ts";
import { scenarioTest } from "./scenario-test.ts";

scenarioTest(hostileTenant);
