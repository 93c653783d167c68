/** The script of the webhook's worker threads. */
import { parseReview } from "@bulrush/server-runtime/admission";
import workerpool from "workerpool";
import { type Findings, review, type ReviewInput } from "./review.ts";

workerpool.worker({
  run(body: Uint8Array, input: ReviewInput): Findings | undefined {
    const request = parseReview(body);
    return request && review(request, input);
  },
});
