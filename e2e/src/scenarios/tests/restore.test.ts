import { restore } from "../restore.ts";
import { scenarioTest } from "./scenario-test.ts";

scenarioTest(restore);
