/** Lines that are served in rotation, so that the length of one does not matter to those in another. */
export class Lines<T> {
  /** The next one first. None is empty. */
  readonly #lines = new Map<string, T[]>();

  /** Adds something at the end of the line with this name. */
  join(name: string, item: T): void {
    const line = this.#lines.get(name);
    if (line === undefined) this.#lines.set(name, [item]);
    else line.push(item);
  }

  /** Takes the first of the line that has waited longest. */
  next(): T | undefined {
    for (const [name, line] of this.#lines) {
      this.#lines.delete(name);
      if (line.length > 1) this.#lines.set(name, line);
      return line.shift();
    }
    return undefined;
  }
}
