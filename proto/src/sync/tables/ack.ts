import { group, list, optional, text, uint } from "../field.ts";
import type { Ack } from "../message.ts";
import { defineMessage, type MessageTable } from "../message-table.ts";
import { type ProtectionReport, REPORT_LIMITS, type ReportedProblem } from "../protection-report.ts";

const problem = group<ReportedProblem>({
  kind: text(0, REPORT_LIMITS.kind),
  subject: text(0, REPORT_LIMITS.subject),
  message: text(0, REPORT_LIMITS.message),
  remedy: text(0, REPORT_LIMITS.remedy),
});

export const ack: MessageTable<Ack> = defineMessage<Ack>({
  type: "ack",
  id: 3,
  from: "client",
  fields: {
    sequence: uint(),
    protection: optional(
      group<ProtectionReport>({ workloads: uint(), problems: list(problem, REPORT_LIMITS.problems), omitted: uint() }),
    ),
  },
});
