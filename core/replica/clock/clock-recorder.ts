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
/** How soon a machine that has booted with a wrong clock is expected to have corrected it. */
const BOOT_MS = 600_000;
/** Up to this length, the gap at a start is more likely an outage than the correction of a clock that was set back while it ran. */
const OUTAGE_MS = 86_400_000;

/** Belongs to one term of a leader. */
export class ClockRecorder {
  readonly #options: ClockRecorderOptions;
  /** The list, until it is stored. */
  #pending: ClockCorrections | undefined;
  /** The last step forward that has not been undone, and has not undone a step back. */
  #forwardMs = 0;
  /** The last step and the list before it, if that step has changed earlier corrections. It may itself prove to be the error. */
  #revised: { readonly stepMs: number; readonly list: ClockCorrections } | undefined;
  /** The first timestamp that was observed. */
  #sinceLogMs = Infinity;
  /** On the monotonic clock; Infinity during a write. */
  #writeAt = -Infinity;

  constructor(options: ClockRecorderOptions) {
    this.#options = options;
  }

  /**
   * Call this with every reading after which the clock may have moved, before a command gets its timestamp.
   * @param stepMs by how much the time of day has just moved
   * @param options.isAtStart whether the step is the gap between the last command and a start, which includes the outage
   */
  observe({ timeMs, logMs }: Pick<ClockCorrection, "timeMs" | "logMs">, stepMs: number, { isAtStart = false } = {}): void {
    const before = this.#pending ?? this.#options.stored();
    let list = before;
    if (Math.abs(stepMs) > ERROR_MS_MAX) {
      list = this.#revise(before, timeMs - stepMs, stepMs, isAtStart);
      this.#revised = list === before ? undefined : { stepMs, list: before };
      if (stepMs > 0) this.#forwardMs = list === before ? stepMs : 0;
    }
    this.#sinceLogMs = Math.min(this.#sinceLogMs, logMs);
    const errorMs = timeMs - timeOfDay(list, logMs);
    if (Math.abs(errorMs) > ERROR_MS_MAX) {
      const isFinal = errorMs < 0 && cancel(this.#forwardMs, errorMs);
      const earlier = list.filter((one) => one.logMs <= logMs).slice(1 - CORRECTIONS_MAX);
      list = [...earlier, { logMs, timeMs, stepMs: errorMs, ...(isFinal && { isFinal }), ...(isAtStart && errorMs < 0 && { isAtStart }) }];
    }
    if (list !== before) this.#pending = list;
  }

  /** Returns the list without the effect of the step that this one undoes, if any. @param fromMs the time of day before the step */
  #revise(list: ClockCorrections, fromMs: number, stepMs: number, isAtStart: boolean): ClockCorrections {
    const revised = this.#revised;
    if (revised !== undefined && (cancel(stepMs, revised.stepMs) || cancel(revised.stepMs, stepMs))) return revised.list;
    const at = list.findLastIndex((one) => one.stepMs < 0);
    const back = list[at];
    if (back === undefined || back.isFinal === true || fromMs >= back.timeMs + 10 * (back.logMs - back.timeMs)) return list;
    if (isAtStart && back.isAtStart !== true && stepMs < OUTAGE_MS) return list;
    // If the step back was the error, the timestamps were right all along. One at a start is smaller than the error by the outage.
    const mayBeOfBoot = back.logMs >= this.#sinceLogMs && fromMs - back.timeMs < BOOT_MS;
    return cancel(stepMs, back.stepMs) || (mayBeOfBoot && stepMs > -back.stepMs) ? list.slice(0, at) : list;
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
