import { kernelTests } from "@bulrush/netlink/testing";
import { cniSuite } from "../../testing/cni-suite.ts";

kernelTests(import.meta.filename, () => cniSuite("ptp"));
