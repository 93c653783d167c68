import { tunnelAddress } from "../tunnel-address.ts";
import { scenarioTest } from "./scenario-test.ts";

scenarioTest(tunnelAddress);
