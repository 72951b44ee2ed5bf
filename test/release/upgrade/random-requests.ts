/** Seeded random requests of the v1 API. They use few names, so that they meet each other, and nothing in them expires during a test. */
import { REQUEST_ID_PREFIX } from "../../../core/recipes/request-id.ts";
import { SeededRandom } from "../../support/random/seeded-random.ts";

/** A request, without its credentials. */
export interface RandomRequest {
  /** The name of its credentials. */
  readonly caller: string;
  readonly method: string;
  readonly path: string;
  readonly body: string | null;
  readonly headers: Readonly<Record<string, string>>;
}

/** Rate limits have their own requests, because the revisions of the releases differ after a take. */
export type Subject = "keys and recipes" | "rate limits";

type Call = readonly [method: string, path: string, body?: unknown, headers?: Readonly<Record<string, string>>];

/** What a token for one request allows. */
export const ONE_REQUEST = { method: "POST", path: "/v1/counters/a1" } as const;

/** The rule that the limit `a1` must have from the start. */
export const STORED_RULE = { limit: 4, per: "1d" } as const;

const BAD_QUERIES = ["nonsense=1", "wait=soon", "ttl=-1s", "id=0", "n=0", "limit=x", "lease=x", "ttl=1h&ttl=2h", "%zz=1"];
const BAD_BODIES = ["{", "[]", "null", '{"unknown":1}', '{"add":"x"}', '{"shards":0}', '{"min":2,"max":1}', '{"success":[{"op":"put"}]}'];
const BAD_HEADERS = [
  { "quorate-guard": "nonsense" },
  { "quorate-min-revision": "x" },
  { "quorate-min-revision": "99999999" },
  { "idempotency-key": "k".repeat(300) },
  { "if-match": "x" },
];

export class RandomRequests {
  readonly #random: SeededRandom;
  readonly #subject: Subject;
  readonly #sent: { readonly request: RandomRequest; readonly status: number }[] = [];
  /** The paths of holds and tickets, and the guards of holds. */
  readonly #entries = ["/v1/locks/a1/999"];
  readonly #guards = ["/quorate/locks/a1/3e7@1"];
  #ids = 1_000;

  constructor(seed: number, subject: Subject) {
    this.#random = new SeededRandom(seed, subject);
    this.#subject = subject;
  }

  /** A new request, or an earlier one again. Another caller sometimes repeats one that has succeeded. */
  next(callers: readonly string[]): RandomRequest {
    const random = this.#random;
    const caller = random.pick(callers);
    if (this.#sent.length > 0 && random.hit(0.2)) {
      const { request, status } = random.pick(random.hit(0.5) ? this.#sent.slice(-5) : this.#sent);
      return status < 300 && random.hit(0.3) ? { ...request, caller } : request;
    }
    const call = this.#subject === "rate limits" ? this.#limit() : this.#keyOrRecipe();
    const [method, path, body, own] = random.hit(0.08) ? this.#spoil(call) : call;
    const headers = { ...(method !== "GET" && { ...this.#idempotencyKey(), ...this.#guard() }), ...own };
    return { caller, method, path, body: body === undefined ? null : typeof body === "string" ? body : JSON.stringify(body), headers };
  }

  /** Lets later requests repeat this one, and use what it has acquired, unless the server has chosen a random lease for that. */
  learn(request: RandomRequest, { status, body }: { readonly status: number; readonly body: object }): void {
    const hasKey = "idempotency-key" in request.headers;
    if (hasKey) this.#sent.push({ request, status });
    const [path] = /^\/v1\/locks\/\w+(?=\?)/.exec(request.path) ?? [];
    if (path === undefined || request.method !== "POST" || !(hasKey || request.path.includes("&id="))) return;
    const { lease, guard } = body as { readonly lease?: string; readonly guard?: string };
    if (lease !== undefined) this.#entries.push(`${path}/${lease}`);
    if (guard !== undefined) this.#guards.push(guard);
  }

  #idempotencyKey(): Record<string, string> {
    const random = this.#random;
    if (random.hit(0.4)) return { "idempotency-key": REQUEST_ID_PREFIX + String(this.#ids++).padStart(24, "0") };
    return random.hit(0.5) ? { "idempotency-key": `own-${random.hit(0.1) ? 0 : this.#ids++}` } : {};
  }

  #guard(): Record<string, string> {
    return this.#random.hit(0.1) ? { "quorate-guard": this.#random.pick(this.#guards.slice(-4)) } : {};
  }

  #spoil([method, path, body, headers = {}]: Call): Call {
    const random = this.#random;
    return random.pick<Call>([
      [method, `${path}${path.includes("?") ? "&" : "?"}${random.pick(BAD_QUERIES)}`, body, headers],
      [method === "GET" ? "PATCH" : method, path, random.pick(BAD_BODIES), headers],
      [method, path, body, random.pick(BAD_HEADERS)],
    ]);
  }

  /** Narrow credentials allow the names that begin with `a`. */
  #name(): string {
    return this.#random.pick(["a1", "a1", "a2", "a3", "b1"]);
  }

  #lease(): string {
    return String(this.#random.int(1, 4));
  }

  /** Each of the parts of a query, with a probability. */
  #some(probability: number, ...parts: string[]): string {
    return parts.map((part) => (this.#random.hit(probability) ? `&${part}` : "")).join("");
  }

  #keyOrRecipe(): Call {
    const kinds = [this.#key, this.#key, this.#txn, this.#txn, this.#counter, this.#counter, this.#lock, this.#lock, this.#lock];
    return this.#random.pick([...kinds, this.#message, this.#leaseCall]).call(this);
  }

  #key(): Call {
    const random = this.#random;
    const [path, value] = [`/v1/kv/${this.#name()}`, `value ${random.int(1, 3)}`];
    const condition = random.pick([{}, {}, { "if-match": "*" }, { "if-none-match": "*" }, { "if-match": '"7"' }]);
    return random.pick<Call>([
      ["GET", `${path}?${this.#some(0.2, "serializable", "wait=1ms", "revision=30")}`],
      ["GET", path, undefined, { "if-none-match": "*" }],
      ["GET", `/v1/kv/${random.pick(["a", "b"])}?prefix&limit=3${this.#some(0.3, "keysOnly")}`],
      ["PUT", path, value, condition],
      ["PUT", `${path}?${random.pick(["ttl=1h", `lease=${this.#lease()}`])}`, value, { "content-type": "text/x-test" }],
      ["POST", `${path}/`, value],
      ["DELETE", `${path}?${this.#some(0.3, "prefix")}`, undefined, condition],
    ]);
  }

  #txn(): Call {
    return ["POST", `/v1/txn?${this.#some(0.06, "serializable", "release")}`, this.#branches(true)];
  }

  #branches(isOutermost: boolean): object {
    const random = this.#random;
    const several = (max: number, create: () => object): object[] => Array.from({ length: random.int(0, max) }, create);
    const comparison = (): object => ({
      key: this.#name(),
      ...random.pick([{}, { than: false }, { target: "value", than: "value 1" }, { target: "version", is: "greater", than: 1 }]),
    });
    const operation = (): object =>
      random.pick([
        { op: "get", key: this.#name() },
        { op: "get", prefix: "a", limit: 2 },
        { op: "put", key: this.#name(), value: "value 1", prev: random.hit(0.3) },
        { op: "put", key: this.#name(), value: "value 2", ...random.pick([{ ttl: "1h" }, { lease: this.#lease() }]) },
        { op: "append", prefix: `${this.#name()}/`, value: "value 3" },
        { op: "delete", key: this.#name(), prev: random.hit(0.3) },
        isOutermost ? { op: "enqueue", queue: this.#name(), value: "message" } : { op: "get", key: "a1" },
        isOutermost ? { op: "txn", ...this.#branches(false) } : { op: "get", key: "a2" },
      ]);
    return { compare: several(1, comparison), success: several(2, operation), failure: random.hit(0.3) ? several(1, operation) : [] };
  }

  #counter(): Call {
    const random = this.#random;
    const [path, add] = [`/v1/counters/${this.#name()}`, random.int(-3, 4)];
    const other = random.pick<Call>([
      ["GET", path],
      ["PUT", path, { value: random.pick([0, 5, "9223372036854775806"]) }],
      ["DELETE", path],
      ["PUT", `/v1/kv/${encodeURIComponent("/quorate/counters/a3")}`, "no number"],
    ]);
    return random.hit(0.25) ? other : ["POST", path, random.pick([undefined, { add }, { add, min: 0 }, { add, min: -5, max: 5 }])];
  }

  #lock(): Call {
    const random = this.#random;
    const [path, entry] = [`/v1/locks/${this.#name()}`, random.pick(this.#entries.slice(-4))];
    const id = random.pick(["", `&id=${this.#ids++}`, `&id=${this.#lease()}`]);
    const options = this.#some(0.2, "wait=5ms", "owner=me", `read=${this.#name()}`) + this.#some(0.1, "queue");
    if (random.hit(0.45)) return ["POST", `${path}?ttl=${random.hit(0.1) ? "50m" : "1h"}${id}${options}`];
    return random.pick<Call>([
      ["GET", path],
      ["PUT", entry],
      ["POST", `${entry}?${this.#some(0.5, "wait=5ms", "read=a1")}`],
      ["DELETE", entry],
      ["DELETE", `${entry}?${this.#some(0.5, "keep")}`],
      ["DELETE", `${path}?force`],
      ["DELETE", `${path}?force`],
    ]);
  }

  #message(): Call {
    const path = `/v1/queues/${this.#name()}`;
    return this.#random.pick<Call>([
      ["POST", path, "message"],
      ["POST", `${path}?${this.#some(0.4, "priority=1", "group=g", "delay=1h")}`, "message"],
      ["POST", `${path}/batch`, { messages: ["one", "two"] }],
      ["PUT", "/v1/queues/a3", { maxLength: 10 }],
    ]);
  }

  #leaseCall(): Call {
    const id = this.#lease();
    return this.#random.pick<Call>([
      ["POST", "/v1/leases", { id, ttl: "1h" }],
      ["POST", "/v1/leases", { ...(this.#random.hit(0.5) && { id }), ttl: "1h" }],
      ["PUT", `/v1/leases/${id}`],
      ["PUT", `/v1/leases/${id}`],
      ["GET", `/v1/leases/${id}`],
      ["DELETE", `/v1/leases/${id}`],
    ]);
  }

  /** All rules have the same period, in which no token comes back during a test. */
  #limit(): Call {
    const random = this.#random;
    const path = `/v1/limits/${this.#name()}/subject-${random.int(1, 25)}`;
    const rule = random.hit(0.5) ? `&limit=${random.pick([4, 4, 6])}&per=1d` : "";
    if (random.hit(0.85)) return ["POST", `${path}?${rule}${this.#some(0.15, "n=2", "reserve=3")}${this.#some(0.03, "n=9")}`];
    return random.pick<Call>([
      ["PUT", "/v1/limits/a1/.rule", STORED_RULE],
      ["GET", path.replace(/[^/]+$/, ".rule")],
      ["GET", `${path}?${rule}`],
    ]);
  }
}
