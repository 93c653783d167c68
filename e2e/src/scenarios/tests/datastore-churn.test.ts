import { datastoreChurn } from "../datastore-churn/scenario.ts";
import { scenarioTest } from "./scenario-test.ts";

scenarioTest(datastoreChurn);
