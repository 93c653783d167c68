import { execFile } from "node:child_process";
import { connect } from "node:net";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { promisify } from "node:util";
import { CodedError, hasCode, messageOf } from "@bulrush/base";
import { replaceFile } from "@bulrush/base/files";
import { type BirdRoute, type BirdState, parseRoutes, parseState } from "./replies.ts";

/** A check of BIRD's configuration fails after this long, and a command fails after this long without output. */
const TIMEOUT_MS = 10_000;
/** A session takes about 50 lines. */
const MAX_REPLY_LINES = 500_000;

/** The configuration file and control socket of one BIRD. Methods reject if BIRD does not answer within 10 s. */
export class Bird {
  readonly #file: string;
  readonly #socket: string;

  constructor(directory: string) {
    this.#file = join(directory, "bird.conf");
    this.#socket = join(directory, "bird.ctl");
  }

  /**
   * Replaces the configuration. The file only ever holds text that BIRD has accepted. Calls must not overlap.
   *
   * @throws CodedError BIRD_REJECTED, which never quotes a password.
   */
  async configure(text: string): Promise<void> {
    try {
      await replaceFile(this.#file, text, { mode: 0o600, beforeRename: (candidate) => this.#load(candidate) });
    } catch (error) {
      if (!hasCode(error, "BIRD_REJECTED")) throw error;
      const [, number, reason = messageOf(error)] = /\.new:(\d+):\d+:? (.*)/.exec(messageOf(error)) ?? [];
      const line = text.split("\n")[Number(number) - 1]?.trim() ?? "";
      throw rejected(line.includes("password") ? "error in a line with a password" : `${reason}, at '${line}'`);
    }
  }

  async state(): Promise<BirdState> {
    return parseState(await this.#command("show status"), await this.#command("show protocols all"));
  }

  /** Starts a disabled protocol. */
  async enable(protocol: string): Promise<void> {
    await this.#command(`enable ${protocol}`);
  }

  /** Returns the first `limit` routes of an IP family, with one entry per next hop. */
  async routes(family: 4 | 6, limit: number): Promise<BirdRoute[]> {
    // A route takes at most two lines per next hop, after the table's heading.
    return parseRoutes(await this.#command(`show route table master${family}`, 2 * limit + 4)).slice(0, limit);
  }

  /** Loads a file into the running BIRD, or else only checks it. */
  async #load(file: string): Promise<void> {
    try {
      await this.#command(`configure "${file}"`);
      return;
    } catch (error) {
      if (!hasCode(error, "ENOENT") && !hasCode(error, "ECONNREFUSED")) throw error;
    }
    await promisify(execFile)("bird", ["-p", "-c", file], { timeout: TIMEOUT_MS }).catch((error: unknown) => {
      const { code, stderr } = error as { code: unknown; stderr: string };
      throw code === 1 ? rejected(stderr) : error;
    });
  }

  /**
   * Returns up to `maxLines` lines of a command's reply. A line starts with `CODE-`, with a space if it repeats the
   * code, or with `CODE ` if it is the last. Code 0001 is the greeting, and codes from 8000 are errors.
   */
  async #command(command: string, maxLines = MAX_REPLY_LINES): Promise<string[]> {
    const socket = connect(this.#socket);
    socket.setTimeout(TIMEOUT_MS, () => socket.destroy(new Error(`no reply in ${TIMEOUT_MS / 1000} s`)));
    const lines: string[] = [];
    try {
      for await (const line of createInterface({ input: socket })) {
        const lastCode = Number(/^(\d{4}) /.exec(line)?.[1] ?? -1);
        const text = line.replace(/^(\d{4}.| )/, "");
        if (lastCode >= 8000) throw rejected(text);
        if (lastCode === 1) socket.write(`${command}\n`);
        else if (lines.push(text) === maxLines || lastCode >= 0) return lines;
      }
      throw new Error("the control socket closed");
    } finally {
      socket.destroy();
    }
  }
}

function rejected(reason: string): CodedError {
  return new CodedError(reason, { code: "BIRD_REJECTED", op: "Send a command to BIRD" });
}
