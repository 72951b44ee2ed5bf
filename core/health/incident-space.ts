/** The part of the incident report that says what takes the space of a store that is nearly full, and how to free it. */
import * as z from "zod";
import { utf8Decode } from "../bytes/utf8.ts";
import { DEDUP_PREFIX } from "../recipes/dedup.ts";
import { nameOfSegment } from "../recipes/names.ts";
import { keysUnder } from "../recipes/requests.ts";
import { shellWord } from "../shell-word.ts";
import type { StoreView } from "../store/store-view.ts";
import { isAppNamespace } from "../access/app-namespace.ts";
import { mayRead } from "../access/authorised-member.ts";
import { isAdministrator } from "../access/before-proposing.ts";
import { type Caller, nameOf } from "../access/caller.ts";
import type { HealthServices } from "./services.ts";
import { judgeRecords, recordBytes, recordBytesMax } from "../replica/space/record-space.ts";
import { NAMED_PART, type PrefixSize, type SpaceUsage, measureSpace, totalOf } from "./space-usage.ts";

const partOut = z.object({
  what: z.string().describe("Such as `history`, `idempotency keys`, `queue mail` or `keys under logs/`."),
  bytes: z.int().describe("An estimate."),
  advice: z.string().describe("How to free it. Commands are between backticks."),
});

export const spaceOut = z.object({
  namespace: z.string().optional().describe("Set for another store than that of the report."),
  state: z.enum(["warning", "bad"]).describe("`bad`: writes, or new idempotency keys, are refused."),
  summary: z.string(),
  usedBytes: z.int(),
  quotaBytes: z.int(),
  parts: z.array(partOut).describe("The largest first. Keys that you may not read count as `other keys`."),
});

type Part = z.infer<typeof partOut>;
type Space = z.infer<typeof spaceOut>;

interface NamedStore {
  /** undefined for the default store, and on Workers. */
  readonly name: string | undefined;
  readonly store: StoreView;
}

/** As in the alert `QuorateSpaceLow`. */
const USED_MAX = 0.8;
/** The default prefix of the middleware `idempotent`. */
const MIDDLEWARE_PREFIX = "idempotent/";
/** How many other namespaces a report covers, the fullest first. */
const NAMESPACES_MAX = 5;
/** A measurement is reused for this long, unless the size or the number of keys changes by this fraction. */
const REUSE = { ms: 30_000, changedPart: 0.01 };

const quotaOf = (store: StoreView): number => store.clusterQuotaBytes?.() ?? Infinity;
const usedPart = (store: StoreView): number => store.sizeInUseBytes() / quotaOf(store);
const needsReport = (store: StoreView): boolean => usedPart(store) > USED_MAX || judgeRecords(store) !== "ok";

/** Reports the store of the request. Administrators of the default store also learn of other namespaces. */
export async function reportSpace(services: HealthServices, caller: Caller): Promise<{ readonly space?: Space[] }> {
  const { store } = services.member;
  const isAdmin = caller.scope === undefined && isAdministrator(store.auth, nameOf(caller));
  const space: Space[] = [];
  if (needsReport(store)) {
    const isReadable = ({ prefix }: PrefixSize): boolean => mayRead(store.auth, caller, keysUnder(prefix));
    space.push(await describe(services, { name: services.namespace, store }, isReadable));
  }
  const others = (isAdmin ? (services.namespaceStores?.() ?? []) : [])
    .filter((other) => other.store !== store && needsReport(other.store))
    .toSorted((a, b) => usedPart(b.store) - usedPart(a.store));
  for (const other of others.slice(0, NAMESPACES_MAX)) {
    // These administrators may not read a namespace that has its own.
    const isReadable = (): boolean => !other.store.auth.enabled || isAppNamespace(other.store.auth);
    space.push({ namespace: other.name, ...(await describe(services, other, isReadable)) });
  }
  return space.length === 0 ? {} : { space };
}

interface Measurement {
  readonly atMs: number;
  readonly usedBytes: number;
  readonly keys: number;
  readonly usage: Promise<SpaceUsage>;
}

const measurements = new WeakMap<StoreView, Measurement>();

/** The console asks every few seconds, and any user may ask. */
function usageOf({ host, scheduler }: HealthServices, store: StoreView): Promise<SpaceUsage> {
  const now = { atMs: host.monotonicMs(), usedBytes: store.sizeInUseBytes(), keys: store.keyCount() };
  const isSimilar = (then: Measurement, field: "usedBytes" | "keys"): boolean =>
    Math.abs(now[field] - then[field]) <= now[field] * REUSE.changedPart;
  const last = measurements.get(store);
  const isRecent = last !== undefined && now.atMs - last.atMs < REUSE.ms;
  // A deletion turns keys into history, and so hardly changes the size.
  if (isRecent && isSimilar(last, "usedBytes") && isSimilar(last, "keys")) return last.usage;
  const usage = measureSpace(store, () => scheduler.pause());
  measurements.set(store, { ...now, usage });
  return usage;
}

async function describe(services: HealthServices, { name, store }: NamedStore, isReadable: (size: PrefixSize) => boolean): Promise<Space> {
  const { historyBytes, prefixes } = await usageOf(services, store);
  const usedBytes = store.sizeInUseBytes();
  const isNamespace = name !== undefined;
  const command: Command = (words) => `\`quorate ${words}${isNamespace ? ` --endpoints URL/ns/${name}` : ""}\``;
  const raise = isNamespace
    ? `\`quorate namespace limit ${name} --quota-bytes SIZE --endpoints URL\``
    : "--quota-backend-bytes, or QUOTA_BYTES on Workers";
  const named = [
    { what: "history", bytes: historyBytes, advice: `An administrator can delete it: ${command("compact")}.` },
    {
      what: "idempotency keys",
      bytes: recordBytes(store),
      advice: `They expire after a day. Use fewer, or have an administrator raise the quota: ${raise}.`,
    },
    {
      what: "subjects of rate limits",
      bytes: store.counters.subjects.bytes,
      advice: `They expire when their tokens are back. To reset all of one limit: ${command("del --prefix /quorate/limits/NAME/")}.`,
    },
    ...prefixes.filter((one) => one.prefix !== DEDUP_PREFIX && (isKind(one.prefix) || isReadable(one))).map((one) => partOf(one, command)),
  ];
  const list = command('get "" --prefix --keys-only --limit 100');
  const rest = { what: "other keys", bytes: usedBytes - totalOf(named), advice: `List them: ${list}.` };
  const parts = [...named, rest].filter(({ bytes }) => bytes >= usedBytes * NAMED_PART).toSorted((a, b) => b.bytes - a.bytes);
  return { ...judge(store), usedBytes, quotaBytes: quotaOf(store), parts };
}

function judge(store: StoreView): Pick<Space, "state" | "summary"> {
  const percent = (part: number): string => `${Math.floor(100 * part)}%`;
  const used = `${percent(usedPart(store))} of the quota is in use.`;
  const records = judgeRecords(store);
  if (store.alarms().some(({ alarm }) => alarm === "nospace")) return { state: "bad", summary: `${used} Writes are refused.` };
  if (records === "full")
    return { state: "bad", summary: `${used} New idempotency keys are refused, because those of the last day take half.` };
  if (records === "ok") return { state: "warning", summary: used };
  const share = percent(recordBytes(store) / recordBytesMax(store));
  return { state: "warning", summary: `${used} Idempotency keys take ${share} of their half, beyond which new ones are refused.` };
}

/** Formats a command for the store, between backticks. */
type Command = (words: string) => string;

/** Whether a prefix is that of a kind of recipe, and so contains no name that a user has chosen. */
const isKind = (prefix: string): boolean => /^\/quorate\/[a-z-]+\/$/.test(prefix);

function partOf({ prefix, bytes }: PrefixSize, command: Command): Part {
  const text = utf8Decode(prefix);
  const [, kind, segment] = /^\/quorate\/([a-z-]+)\/(?:([^/]+)\/)?$/.exec(text) ?? [];
  const name = segment === undefined ? undefined : nameOfSegment(segment);
  if (kind === "queues" && name !== undefined) {
    const advice = `Consume its messages and dead letters, or delete them: ${command(`queue purge ${argumentOf(name, "NAME")}`)}.`;
    return { what: `queue ${name}`, bytes, advice };
  }
  // Deleting these would make revoked tokens valid again.
  if (kind === "tokens") return { what: "revocations of tokens", bytes, advice: "Each ends when its token expires. Issue shorter tokens." };
  if (text.startsWith(MIDDLEWARE_PREFIX)) {
    const advice =
      "They expire by themselves. Shorten the middleware's `retention`, or raise the quota. Deleting them lets retries run again.";
    return { what: `responses of the idempotent middleware under ${text}`, bytes, advice };
  }
  const deletion = command(`del --prefix ${argumentOf(text, "PREFIX")}`);
  if (kind === "topics" && name !== undefined)
    return { what: `topic ${name}`, bytes, advice: `Shorten its retention, or delete it with its cursors: ${deletion}.` };
  if (!isKind(text)) return { what: `keys under ${text}`, bytes, advice: `If they are no longer needed: ${deletion}.` };
  const advice = `List them: ${command(`get --prefix ${text} --keys-only --limit 100`)}. Delete each unused one: ${command("del --prefix PREFIX")}.`;
  return { what: `keys under ${text}`, bytes, advice };
}

/** Quotes a user's text for a shell. Text that could be read as an option, or would not survive being copied, becomes a placeholder. */
function argumentOf(text: string, placeholder: string): string {
  return /^-|[`\p{C}\uFFFD]/u.test(text) ? placeholder : shellWord(text);
}
