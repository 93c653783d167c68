import type { HostFiles } from "../kernel/host-files.ts";

/** In-memory implementation of {@link HostFiles}. */
export class FakeFiles implements HostFiles {
  /** File contents by path. */
  readonly contents: Map<string, string> = new Map();
  /** Paths that were written, in order. */
  readonly writes: string[] = [];
  /** If true, writes fail as on a full disk. */
  isFull = false;
  /** Writes and removals fail for paths that contain this substring. */
  failingPath: string | undefined;

  read(path: string): string | undefined {
    return this.contents.get(path);
  }

  list(directory: string): string[] {
    const prefix = `${directory}/`;
    return [...this.contents.keys()].filter((path) => path.startsWith(prefix)).map((path) => path.slice(prefix.length));
  }

  write(path: string, text: string): void {
    if (this.isFull) throw new Error("no space left");
    this.#check(path);
    this.writes.push(path);
    this.contents.set(path, text);
  }

  remove(path: string): void {
    this.#check(path);
    this.contents.delete(path);
  }

  #check(path: string): void {
    if (this.failingPath !== undefined && path.includes(this.failingPath)) throw new Error(`name too long: ${path}`);
  }
}
