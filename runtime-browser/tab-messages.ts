/** Messages between pages of one origin over a BroadcastChannel. All pages receive all messages, so each message names its recipient. */

export type TabMessage =
  /** Sent by the page that runs the store, at startup and in response to `who`. */
  | { readonly kind: "here"; readonly writer: string }
  /** Asks which page runs the store. */
  | { readonly kind: "who" }
  | {
      readonly kind: "request";
      readonly writer: string;
      readonly id: string;
      readonly method: string;
      readonly url: string;
      readonly headers: readonly (readonly [string, string])[];
      readonly body: Uint8Array | null;
    }
  | { readonly kind: "head"; readonly id: string; readonly status: number; readonly headers: readonly (readonly [string, string])[] }
  | { readonly kind: "chunk"; readonly id: string; readonly data: Uint8Array }
  /** End of the response. `error` is the reason if it is incomplete. */
  | { readonly kind: "end"; readonly id: string; readonly error: string | null }
  /** The response is no longer needed. */
  | { readonly kind: "cancel"; readonly id: string };
