import type { Sysctls } from "../kernel/kernel.ts";

/** In-memory sysctls. A sysctl that was never written reads as "0". */
export class FakeSysctls implements Sysctls {
  /** All successful writes, formatted as "path=value". */
  readonly writes: string[] = [];
  /** Writes fail for paths that contain this substring. */
  failing: string | undefined;
  /** Reads fail for paths that contain this substring. */
  unreadable: string | undefined;
  /** Sysctl paths that the fake reports as nonexistent. */
  readonly missing: Set<string> = new Set();
  readonly #values = new Map<string, string>();

  read(path: string): string | undefined {
    if (this.unreadable !== undefined && path.includes(this.unreadable)) throw new Error("EIO: i/o error");
    return this.missing.has(path) ? undefined : (this.#values.get(path) ?? "0");
  }

  write(path: string, value: string): void {
    if (this.failing !== undefined && path.includes(this.failing)) throw new Error("EROFS: read-only file system");
    this.writes.push(`${path}=${value}`);
    this.#values.set(path, value);
  }
}
