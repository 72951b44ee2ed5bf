/** Former names of exports, for programs written against 0.1 and 0.2. */
import type { AcquireOptions } from "../core/recipes/locks/acquisition.ts";
import type { InFlightMessage } from "../core/recipes/queues/queue-state.ts";
import { waitForMessages } from "../core/recipes/queues/queue-take.ts";
import type { AllowedRequest } from "../core/tokens/scoped-token.ts";

/** @deprecated Use `AcquireOptions`. */
export type TurnOptions = AcquireOptions;

/** @deprecated Use `InFlightMessage`. */
export type Flying = InFlightMessage;

/** @deprecated Use `AllowedRequest`. */
export type Act = AllowedRequest;

/** @deprecated Use `waitForMessages`. */
export const untilWorthIt: typeof waitForMessages = waitForMessages;
