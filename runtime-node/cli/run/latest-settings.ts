/** The newest usable settings of a program. They are retained while the store is unreachable. */
import type { RecipeContext } from "../../../core/recipes/client-port.ts";
import { keepTrying } from "../../../core/recipes/background-work.ts";
import { CommandError } from "../../exit-codes.ts";
import { type Snapshot, type Source, followSources, isEmpty, readSources } from "../render/sources.ts";
import { MissingSettings, type ProgramSettings, UnusableSettings, type Wanted, isSame, settingsFor } from "./program-settings.ts";

/** Debounce time, so that values published in quick succession are applied together. */
const QUIET_MS = 200;

export class LatestSettings {
  readonly #context: RecipeContext;
  readonly #wanted: Wanted;
  readonly #closed = new AbortController();
  readonly #signal: AbortSignal;
  readonly #log: (text: string) => void;
  readonly #onEmpty: (() => void) | undefined;
  readonly #sources: readonly Source[];
  #current: ProgramSettings | undefined;
  /** Revision of the last configuration read. */
  #revision = 0;
  #failure: Error | undefined;
  #lastLogged = "";
  #wake = (): void => {};

  /**
   * @param signal stops watching
   * @param log reports why the newest configuration is not used
   * @param onEmpty called when the store has no value of the configuration
   */
  constructor(context: RecipeContext, wanted: Wanted, signal: AbortSignal, log: (text: string) => void, onEmpty?: () => void) {
    this.#onEmpty = onEmpty;
    this.#context = context;
    this.#wanted = wanted;
    this.#sources = wanted.configs.map((name) => ({ kind: "config", name }));
    this.#signal = AbortSignal.any([signal, this.#closed.signal]);
    this.#log = log;
    void this.#follow();
  }

  /** Undefined until the first settings have arrived. */
  get current(): ProgramSettings | undefined {
    return this.#current;
  }

  /**
   * Waits for settings that differ from `known`.
   * @throws the signal's reason; before the first settings, the store's error, or CommandError if they are complete but unusable
   */
  async otherThan(known: ProgramSettings | undefined): Promise<ProgramSettings> {
    for (;;) {
      this.#signal.throwIfAborted();
      if (this.#current !== undefined && (known === undefined || !isSame(this.#current, known))) return this.#current;
      if (this.#failure !== undefined) throw this.#failure;
      await new Promise<void>((resolve) => (this.#wake = resolve));
    }
  }

  /** Reads the configuration now, because watch events can lag. @throws the signal's reason, or the store's error */
  async refresh(signal: AbortSignal): Promise<void> {
    const known = this.#revision;
    this.#take(await readSources(this.#context, this.#sources, { signal, until: Infinity }), known);
  }

  close(): void {
    this.#closed.abort();
  }

  async #follow(): Promise<void> {
    const signal = this.#signal;
    let known = 0;
    await keepTrying(this.#context.host, { signal, what: "the watch of the configuration" }, async (onSuccess) => {
      const onFollowing = (isFollowing: boolean): void => void (isFollowing && onSuccess());
      try {
        for await (const seen of followSources(this.#context, this.#sources, { quietMs: QUIET_MS, signal, onFollowing })) {
          this.#take(seen, known);
          known = seen.revision;
        }
      } catch (error) {
        if (this.#current !== undefined) throw error;
        this.#failure = error as Error; // before the program has started, even an outage ends the command
      }
    });
    this.#wake();
  }

  /** @param known a revision from before the read began. A lower one shows that the store has lost its data */
  #take({ data, revision }: Snapshot, known: number): void {
    const isOvertaken = revision >= known && revision < this.#revision;
    if (isOvertaken) return;
    this.#revision = revision;
    if (isEmpty(data)) this.#onEmpty?.();
    try {
      this.#current = settingsFor(data, this.#wanted);
      this.#lastLogged = "";
      this.#wake();
    } catch (error) {
      if (!(error instanceof UnusableSettings)) throw error;
      // Missing values may be about to be published. Anything else needs an operator, who would not notice a process that only waits.
      if (this.#current === undefined && !(error instanceof MissingSettings))
        throw new CommandError(`the program is not started: ${error.message}`);
      this.#logOnce(`the configuration is not used: ${error.message}`);
    }
  }

  #logOnce(text: string): void {
    if (text !== this.#lastLogged) this.#log(text);
    this.#lastLogged = text;
  }
}
