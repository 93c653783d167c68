import { revocation } from "../revocation/scenario.ts";
import { scenarioTest } from "./scenario-test.ts";

scenarioTest(revocation);
