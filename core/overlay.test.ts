/** An overlay behaves like its target, however the target is implemented. */
import { expect, test } from "vitest";
import { overlay } from "./overlay.ts";

class Counter {
  #count = 0;

  get count(): number {
    return this.#count;
  }

  set count(count: number) {
    this.#count = count;
  }

  add(more: number): number {
    return (this.#count += more);
  }

  addTwice(more: number): number {
    this.add(more);
    return this.add(more);
  }

  toString(): string {
    return `count ${this.#count}`;
  }
}

test("overlay() overrides the given members and delegates all others to the target", () => {
  const counter = new Counter();
  const own = overlay(counter, { add: (more) => counter.add(-more) });
  expect([own.add(1), own.addTwice(2), own.count]).toEqual([-1, 3, 3]);
  own.count = 7;
  expect([counter.count, String(own), own instanceof Counter]).toEqual([7, "count 7", true]);
});
