/**
 * Keeps the order of a connection's requests. Node's server passes on pipelined ones as they arrive, so they would overtake one that
 * waits for its turn.
 */

interface Line {
  /** Whether a request of the connection is waiting. */
  isHeld: boolean;
  readonly behind: (() => void)[];
}

export class PipelineOrder {
  /** Only of connections on which a request has to wait. */
  readonly #lines = new WeakMap<object, Line>();

  /** Begins a request, now or when those before it have begun. */
  enter(connection: object, begin: () => void): void {
    const line = this.#lines.get(connection);
    if (line === undefined) begin();
    else line.behind.push(begin);
  }

  /** Lets later requests wait. @returns a function to call once, when they may go on */
  hold(connection: object): () => void {
    const line = this.#held(connection);
    return () => this.#goOn(connection, line);
  }

  /** The same for a request that has not begun. @returns a function to call once, which begins it */
  postpone(connection: object, begin: () => void): () => void {
    const line = this.#held(connection);
    return () => this.#begin(connection, line, begin);
  }

  #held(connection: object): Line {
    const line = this.#lines.get(connection) ?? { isHeld: true, behind: [] };
    line.isHeld = true;
    this.#lines.set(connection, line);
    return line;
  }

  #begin(connection: object, line: Line, begin: () => void): void {
    line.isHeld = false;
    begin(); // may hold the line again
    if (!line.isHeld) this.#goOn(connection, line);
  }

  #goOn(connection: object, line: Line): void {
    line.isHeld = false;
    if (line.behind.length === 0) this.#lines.delete(connection);
    // One in each turn, because a request that has a body is only handled after it was read.
    else setImmediate(() => this.#begin(connection, line, line.behind.shift()!));
  }
}
