/** Which consumers use the newest configuration of each configuration. */
import type { ReplyOf } from "../../../core/api/v1/reply-types.ts";
import { utf8Encode } from "../../../core/bytes/utf8.ts";
import { type ApiCall, send } from "../../api.ts";
import { namesAt } from "./names-of.ts";
import { unlessUnknown } from "./queue-states.ts";

export type Rollout = ReplyOf<"GET /v1/config/{name}/rollout">;

/** Prefix of all configurations and of `config-acks`, which records the revision that each consumer uses. */
export const CONFIG = utf8Encode("/quorate/config");

/** @param path after `/v1/config/` */
export const getConfig = (path: string): ApiCall => ({ method: "GET", path: `/v1/config/${path}` });

export async function rolloutsNow(signal: AbortSignal, after = "") {
  const { names, ...part } = await namesAt("config", signal, after);
  const found = names.map(async (name) => {
    const rollout = await send<Rollout>(getConfig(`${encodeURIComponent(name)}/rollout`), signal).catch(unlessUnknown);
    return rollout === undefined ? [] : [{ name, rollout }];
  });
  return { rollouts: (await Promise.all(found)).flat(), ...part };
}

/** Number of consumers, and how many of them use the newest revision. */
export function upToDate({ target, consumers }: Rollout): { readonly current: number; readonly all: number } {
  const all = Object.values(consumers);
  return { current: all.filter((revision) => revision >= target).length, all: all.length };
}
