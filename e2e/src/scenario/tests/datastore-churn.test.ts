import { datastoreChurn } from "../datastore-churn.ts";
import { scenarioTest } from "./scenario-test.ts";

scenarioTest(datastoreChurn);
