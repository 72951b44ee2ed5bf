/**
 * Lets requests whose JSON has very many entries run one after another. Parsed, such a body takes up to twenty times its size, so that a dozen of them
 * would fill a small heap.
 */
import { NamedLines } from "../../named-lines.ts";

/** A request that takes longer after it was read waits for something else than this machine, such as room in a queue. Its turn ends. */
const DENSE_TURN_MS = 2_000;

export class DenseBodies {
  readonly #line = new NamedLines();
  readonly #after: (ms: number, call: () => void) => () => void;

  /** @param after calls a function later, and returns one that prevents it */
  constructor(after: (ms: number, call: () => void) => () => void) {
    this.#after = after;
  }

  /** Reads a body in its turn, which lasts while it is used. */
  run<Body, Reply>(read: () => Promise<Body>, use: (body: Body) => Promise<Reply>): Promise<Reply> {
    return new Promise((resolve, reject) => {
      const turn = async (): Promise<void> => {
        const reply = use(await read()).then(resolve, reject);
        await new Promise<void>((end) => {
          const cancelTimer = this.#after(DENSE_TURN_MS, end);
          void reply.then(cancelTimer).then(end);
        });
      };
      this.#line.run("", turn).catch(reject);
    });
  }
}
