/** The timeline events of services: every change that can move traffic or end an alert. See recipe-events.ts. */
import type { Bytes } from "../../../bytes/bytes.ts";
import { authorityOf } from "../../../discovery/instances.ts";
import { inSlices } from "../../../flow/steps.ts";
import { minOf } from "../../../leader/service-statements.ts";
import { kindPrefix, nameOfSegment } from "../../../recipes/names.ts";
import { mapLabels } from "../../../recipes/registry/instance-labels.ts";
import { needsParsing, parsedKey } from "../../../recipes/registry/parsed-store.ts";
import { LEFT, entryIn } from "../../../recipes/registry/registry.ts";
import { type Instance, instanceOf } from "../../../recipes/registry/services.ts";
import { keysUnder, oneKey, readOf } from "../../../recipes/requests.ts";
import type { KeyValue } from "../../../store/command.ts";
import type { WatchEvent } from "../../../store/watch/watcher.ts";
import { truncate } from "./event-texts.ts";
import type { Emit, HistoryView, RecipeEvent, RecipeEventReader } from "./recipe-event.ts";

type Description = Pick<RecipeEvent, "text" | "tone" | "failure">;

/** The properties by which callers reach, filter or weigh an instance. A new version means that other code gets the requests. */
const PROPERTIES: Readonly<Record<string, (instance: Instance) => string>> = {
  address: (one) => one.url ?? `${one.scheme === undefined ? "" : `${one.scheme}://`}${authorityOf(one)}`,
  weight: ({ weight }) => String(weight),
  ...mapLabels((label) => (one: Instance) => one[label] ?? ""),
  tags: ({ tags }) => tags.toSorted().join(","),
};

/** Reads instances that register, deregister or change. */
export class ServiceReader implements RecipeEventReader {
  readonly #view: HistoryView;
  readonly #emit: Emit;
  /** The last instance that deregistered itself, and the revision at which it did. */
  #left: Pick<KeyValue, "value" | "modRevision"> | undefined;
  /** By key. The store could only find a previous version by following all later ones. */
  readonly #latest = new Map<Bytes, Instance | undefined>();

  constructor(view: HistoryView, emit: Emit) {
    this.#view = view;
    this.#emit = emit;
  }

  async take({ type, kv }: WatchEvent, segment: Bytes): Promise<void> {
    const prefix = (kindPrefix("services") + segment + "/") as Bytes;
    const descriptions = type === "delete" ? this.#gone(kv, prefix) : await this.#changed(kv, prefix);
    const instance = nameOfSegment(kv.key.slice(prefix.length));
    const event = { kind: "service", name: nameOfSegment(segment), instance, revision: kv.modRevision, range: keysUnder(prefix) } as const;
    for (const description of descriptions) this.#emit({ ...event, ...description });
  }

  #gone({ key, modRevision }: KeyValue, prefix: Bytes): Description[] {
    const id = key.slice(prefix.length) as Bytes;
    if (id === LEFT || id.includes("/")) return [];
    const name = truncate(nameOfSegment(id));
    const hasLeft = this.#left?.modRevision === modRevision && this.#left.value === id;
    if (hasLeft) return [{ text: `no longer has ${name}, which has left` }];
    return [{ text: `lost ${name}, which did not deregister`, tone: "bad", failure: "disappeared without deregistering" }];
  }

  async #changed(kv: KeyValue, prefix: Bytes): Promise<Description[]> {
    if (kv.key === prefix + LEFT) this.#left = kv;
    const now = await this.#instanceIn(prefix, kv);
    const before = kv.version === 1 || now === undefined ? undefined : await this.#previous(prefix, kv);
    this.#latest.set(kv.key, now && { ...now, meta: {} });
    if (now === undefined) return [];
    if (before !== undefined) return [...statusChange(before, now), ...propertyChanges(before, now)];
    return [now.status === "passing" ? { text: `has the new instance ${truncate(now.id)}` } : describeStatus(now)];
  }

  async #previous(prefix: Bytes, { key, modRevision }: KeyValue): Promise<Instance | undefined> {
    if (this.#latest.has(key)) return this.#latest.get(key);
    const [previous] = (await this.#view.range(readOf(oneKey(key), { revision: modRevision - 1 }))).kvs;
    return previous && this.#instanceIn(prefix, previous);
  }

  async #instanceIn(prefix: Bytes, kv: KeyValue): Promise<Instance | undefined> {
    const entry = entryIn(prefix, needsParsing(kv) ? await inSlices(this.#view.host, Infinity, parsedKey(kv)) : kv);
    return entry && instanceOf(entry);
  }
}

/** Reads what operators say of services. Whoever may read the instances may see it. */
export function statementReader(emit: Emit, statement: "required" | "retired"): RecipeEventReader {
  return {
    take({ type, kv }, segment) {
      const min = type === "put" && statement === "required" ? minOf(kv) : 1;
      if (min === undefined) return;
      const text = `is ${type === "put" ? "" : "no longer "}${statement}${min > 1 ? `, with at least ${min} usable instances` : ""}`;
      const range = keysUnder((kindPrefix("services") + segment + "/") as Bytes);
      emit({ kind: "service", name: nameOfSegment(segment), text, revision: kv.modRevision, range });
    },
  };
}

const statusChange = (before: Instance, now: Instance): Description[] => (before.status === now.status ? [] : [describeStatus(now)]);

function describeStatus({ id, status, checked, maintenance }: Instance): Description {
  const text = `reports ${truncate(id)} as ${status}`;
  if (status === "passing") return { text, tone: "good" };
  const output = typeof checked?.output === "string" && checked.output !== "" ? truncate(checked.output) : undefined;
  const reason = status === "draining" && maintenance !== undefined ? "in maintenance" : output;
  const explained = reason === undefined ? text : `${text}: ${reason}`;
  return status === "critical"
    ? { text: explained, tone: "bad", failure: output ?? "reported by the instance" }
    : { text: explained, tone: "warn" };
}

function propertyChanges(before: Instance, now: Instance): Description[] {
  const shown = (value: string): string => truncate(value) || "none";
  const changes = Object.entries(PROPERTIES).flatMap(([name, read]) => {
    const [from, to] = [read(before), read(now)];
    return from === to ? [] : [`${name} from ${shown(from)} to ${shown(to)}`];
  });
  return changes.length === 0 ? [] : [{ text: `changed ${truncate(now.id)}: ${changes.join("; ")}` }];
}
