import { rollingRestart } from "../rolling-restart.ts";
import { scenarioTest } from "./scenario-test.ts";

scenarioTest(rollingRestart);
