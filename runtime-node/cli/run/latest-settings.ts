/** The newest settings of a program that can be used. It keeps them while the store does not answer. */
import type { RecipeContext } from "../../../core/recipes/client-port.ts";
import { REFUSED_MS } from "../../../core/recipes/repeat.ts";
import { type Snapshot, type Source, followSources, readSources } from "../render/sources.ts";
import { type ProgramSettings, UnusableSettings, type Wanted, isSame, settingsFor } from "./program-settings.ts";

/** Values that are published one by one are used together. */
const QUIET_MS = 200;

export class LatestSettings {
  readonly #context: RecipeContext;
  readonly #wanted: Wanted;
  readonly #closed = new AbortController();
  readonly #signal: AbortSignal;
  readonly #say: (text: string) => void;
  readonly #sources: readonly Source[];
  #current: ProgramSettings | undefined;
  /** As of which the configuration was read last. */
  #revision = 0;
  #failure: Error | undefined;
  #said = "";
  #wake = (): void => {};

  /**
   * @param signal ends it
   * @param say reports why the newest configuration is not used
   */
  constructor(context: RecipeContext, wanted: Wanted, signal: AbortSignal, say: (text: string) => void) {
    this.#context = context;
    this.#wanted = wanted;
    this.#sources = wanted.namespaces.map((name) => ({ kind: "config", name }));
    this.#signal = AbortSignal.any([signal, this.#closed.signal]);
    this.#say = say;
    void this.#follow();
  }

  /** Undefined until the first settings have arrived. */
  get current(): ProgramSettings | undefined {
    return this.#current;
  }

  /** Waits until there are settings other than these. @throws the signal's reason; the error with which the store refused the first ones */
  async otherThan(known: ProgramSettings | undefined): Promise<ProgramSettings> {
    for (;;) {
      this.#signal.throwIfAborted();
      if (this.#current !== undefined && (known === undefined || !isSame(this.#current, known))) return this.#current;
      if (this.#failure !== undefined) throw this.#failure;
      await new Promise<void>((resolve) => (this.#wake = resolve));
    }
  }

  /** Reads the configuration now, because changes can arrive late. @throws the signal's reason; the error with which the store refuses */
  async refresh(signal: AbortSignal): Promise<void> {
    this.#take(await readSources(this.#context, this.#sources, { signal, until: Infinity }));
  }

  close(): void {
    this.#closed.abort();
  }

  async #follow(): Promise<void> {
    while (!this.#signal.aborted && this.#failure === undefined) {
      try {
        for await (const seen of followSources(this.#context, this.#sources, { quietMs: QUIET_MS, signal: this.#signal })) this.#take(seen);
      } catch (error) {
        if (this.#current === undefined) this.#failure = error as Error;
        else {
          this.#tell(`changes of the configuration do not arrive: ${(error as Error).message}`);
          await this.#context.host.sleep(REFUSED_MS, this.#signal).catch(() => {});
        }
      }
    }
    this.#wake();
  }

  #take({ data, revision }: Snapshot): void {
    if (revision < this.#revision) return;
    this.#revision = revision;
    try {
      this.#current = settingsFor(data, this.#wanted);
      this.#said = "";
      this.#wake();
    } catch (error) {
      if (!(error instanceof UnusableSettings)) throw error;
      this.#tell(`the configuration is not used: ${error.message}`);
    }
  }

  /** Says the same only once. */
  #tell(text: string): void {
    if (text !== this.#said) this.#say(text);
    this.#said = text;
  }
}
