import { liveConfig } from "../live-config.ts";
import { scenarioTest } from "./scenario-test.ts";

scenarioTest(liveConfig);
