/** Keeps the list of clock corrections (see core/store/clock-corrections.ts) in agreement with the leader's clock. */
import { type Bytes, ascii } from "../../bytes/bytes.ts";
import { type ClockCorrection, type ClockCorrections, timeOfDay } from "../../store/clock-corrections.ts";

export interface ClockRecorderOptions {
  readonly stored: () => ClockCorrections;
  /** Writes the key. */
  readonly write: (value: Bytes) => Promise<unknown>;
}

/** A smaller error in the date of a change is not worth a write. */
const ERROR_MS_MAX = 250;
/** Each restart adds one while the timestamps are ahead. The oldest concern history that is usually compacted. */
const CORRECTIONS_MAX = 64;
/** After a refusal, as by a full store. */
const RETRY_MS = 5_000;

/** Belongs to one term of a leader. */
export class ClockRecorder {
  readonly #options: ClockRecorderOptions;
  /** The list, until it is stored. */
  #pending: ClockCorrections | undefined;
  /** The last step forward that has not been undone, and has not undone a step back. */
  #forwardMs = 0;
  /** On the monotonic clock; Infinity during a write. */
  #writeAt = -Infinity;

  constructor(options: ClockRecorderOptions) {
    this.#options = options;
  }

  /**
   * Call this with every reading after which the clock may have moved, before a command gets its timestamp.
   * @param stepMs by how much the time of day has just moved
   */
  observe({ timeMs, logMs }: Pick<ClockCorrection, "timeMs" | "logMs">, stepMs: number): void {
    const before = this.#pending ?? this.#options.stored();
    let list = before;
    if (stepMs > ERROR_MS_MAX) {
      // If the step back was the error, the timestamps were right all along.
      const at = list.findLastIndex((one) => one.stepMs < 0);
      const back = list[at];
      const isInEffect = back !== undefined && timeMs - stepMs < back.timeMs + 10 * (back.logMs - back.timeMs);
      const isUndone = isInEffect && back.isFinal !== true && cancel(stepMs, back.stepMs);
      if (isUndone) list = list.slice(0, at);
      this.#forwardMs = isUndone ? 0 : stepMs;
    }
    const errorMs = timeMs - timeOfDay(list, logMs);
    if (Math.abs(errorMs) > ERROR_MS_MAX) {
      const isFinal = errorMs < 0 && cancel(this.#forwardMs, errorMs);
      const earlier = list.filter((one) => one.logMs <= logMs).slice(1 - CORRECTIONS_MAX);
      list = [...earlier, { logMs, timeMs, stepMs: errorMs, ...(isFinal && { isFinal }) }];
    }
    if (list !== before) this.#pending = list;
  }

  /** Stores the list if it has changed. @param now on the monotonic clock */
  flush(now: number): void {
    const list = this.#pending;
    if (list === undefined || now < this.#writeAt) return;
    this.#writeAt = Infinity;
    this.#options.write(ascii(JSON.stringify(list))).then(
      () => {
        this.#writeAt = -Infinity;
        if (this.#pending === list) this.#pending = undefined;
      },
      () => void (this.#writeAt = now + RETRY_MS),
    );
  }
}

/** Whether two steps are opposite. A step across a restart includes the outage, so they need not be exactly so. */
const cancel = (forwardMs: number, backMs: number): boolean => Math.abs(forwardMs + backMs) <= -backMs / 10;
