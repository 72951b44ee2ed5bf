/** The templates in use and their newest data. The two change together, because other templates may need other data. */
import type { RecipeContext } from "../../../core/recipes/client-port.ts";
import { type Page, sourcesOf } from "./pages.ts";
import { type Data, followSources } from "./sources.ts";

export interface LatestPagesOptions {
  /** Debounce time. */
  readonly quietMs: number;
  /** Stops watching. */
  readonly signal: AbortSignal;
  /** Called with new templates or new data. */
  readonly changed: (pages: readonly Page[], data: Data) => void;
  /** Called when the templates in use get no more data. */
  readonly failed: (error: Error) => void;
  /** Called when the data of new templates cannot be read. The former templates stay in use. */
  readonly refused: (error: Error) => void;
}

export class LatestPages {
  readonly #context: RecipeContext;
  readonly #options: LatestPagesOptions;
  /** Stops the watch of the templates in use. Undefined until the first data has arrived. */
  #inUse: AbortController | undefined;
  /** Stops the watch of templates that wait for their first data. */
  #next: AbortController | undefined;

  constructor(context: RecipeContext, options: LatestPagesOptions) {
    this.#context = context;
    this.#options = options;
  }

  /** Switches to these templates as soon as their data has been read. */
  use(pages: readonly Page[]): void {
    const { failed, refused } = this.#options;
    const watch = new AbortController();
    this.#next?.abort();
    this.#next = watch;
    this.#follow(pages, watch).catch((error: Error) => (this.#inUse === undefined || this.#inUse === watch ? failed : refused)(error));
  }

  async #follow(pages: readonly Page[], watch: AbortController): Promise<void> {
    const { quietMs, changed } = this.#options;
    const signal = AbortSignal.any([this.#options.signal, watch.signal]);
    const options = { quietMs, signal, waitsForStore: this.#inUse !== undefined };
    for await (const { data } of followSources(this.#context, sourcesOf(pages), options)) {
      if (signal.aborted) return;
      if (this.#inUse !== watch) {
        this.#inUse?.abort();
        [this.#inUse, this.#next] = [watch, undefined];
      }
      changed(pages, data);
    }
  }
}
