/**
 * A namespace as a Durable Object. It passes the platform's events to the member. Only worker.ts sends requests to it.
 */
import { atPath, originOf, pathAndQuery, toResponse, withBase } from "../core/api/http/exchange-fetch.ts";
import { closedReply } from "../core/api/http/pages.ts";
import { Access } from "../core/api/http/access.ts";
import { hasTables } from "../adapters/durable-object-storage/schema.ts";
import { TIME } from "../core/api/v1/framework/reply.ts";
import { fetchDirectory } from "./directory-object.ts";
import { isOwnersUrl } from "../core/owner-address.ts";
import { ROOT } from "../core/store/auth/auth-store.ts";
import { administer, administerBackups, administerSnapshot } from "./administration.ts";
import { noNamespace, adminRequired, refusal } from "./refusal.ts";
import { HibernatingSockets } from "./hibernating-sockets.ts";
import { NamespaceMember } from "./namespace-member.ts";
import { log, logAudit } from "./log.ts";
import type { Audit, AuditRecord } from "../core/api/auth/audited-member.ts";
import { type Chosen, DEFAULT_NAMESPACE } from "../core/api/http/choose-namespace.ts";
import { ADMIN_PATH, MOUNT, namespaceOf } from "./namespaces.ts";
import { mayAdminister, ownersRequest } from "./owner.ts";
import { type Env, type Settings, settingsOf } from "./settings.ts";
import { VERSION } from "./version.ts";
import type { AuditedOperation } from "./administered.ts";

const CLOSED =
  "this store has no users yet, so it answers only its owner: send the variable ADMIN_TOKEN as a bearer token, and create users; " +
  'or set OPEN to "true" to let everybody read and write';
/** Throttles warnings, since an object restarts on every wake-up. */
const WARN_MS = 3_600_000;
let warnedAt = -Infinity;

function warnOfOpenStore(namespace: string | null): void {
  if (Date.now() - warnedAt < WARN_MS) return;
  warnedAt = Date.now();
  log("warn", 'everybody can read and write this store: create users, or set OPEN to "true" if that is wanted', { namespace });
}

/** Time for the response to be sent before the instance is stopped. */
const RESPONSE_MS = 100;
/** Delay for an alarm that the next instance must handle. */
const NEXT_INSTANCE_MS = 1_000;

interface Open {
  readonly member: NamespaceMember;
  readonly sockets: HibernatingSockets;
  readonly settings: Settings;
  readonly audit: Audit | undefined;
}

export class QuorateNamespace {
  readonly #state: DurableObjectState;
  readonly #env: Env;
  /** null: no authorised request has created the namespace yet. */
  #opened: Promise<Open> | null = null;
  #settings: Settings | undefined;
  #name: string | null = null;
  #clientUrl: string | null = null;

  constructor(state: DurableObjectState, env: Env) {
    this.#state = state;
    this.#env = env;
    // The platform answers pings itself, without waking the object.
    state.setWebSocketAutoResponse(new WebSocketRequestResponsePair("ping", "pong"));
    if (hasTables(state.storage.sql)) void this.#open();
  }

  #open(): Promise<Open> {
    return (this.#opened ??= this.#state.blockConcurrencyWhile(() => this.#assemble()));
  }

  async #assemble(): Promise<Open> {
    const onError = (error: unknown, where: Readonly<Record<string, unknown>>): void =>
      log("error", "a request failed", { namespace: this.#name, ...where, error });
    const settings = (this.#settings ??= settingsOf(this.#env));
    const audit = settings.hasAuditLog ? (record: AuditRecord) => logAudit({ ...this.#within(), ...record }) : undefined;
    const member = await NamespaceMember.open({
      storage: this.#state.storage,
      settings,
      version: VERSION,
      bucket: this.#env.BACKUPS,
      clientUrl: () => this.#clientUrl,
      onError,
      audit,
      onNotice: (level, message, details) => {
        if (level === "warn") log(level, message, { namespace: this.#name, ...details });
      },
      onFailed: (error) => {
        log("error", "the storage failed, so the object is restarted", { namespace: this.#name, error });
        this.#state.abort(error.message);
      },
    });
    const sockets = new HibernatingSockets({
      sockets: member.sockets,
      store: member.replica.store,
      onError: (error) => onError(error, { what: "a WebSocket" }),
    });
    await sockets.resume(this.#state.getWebSockets());
    return { member, sockets, settings, audit };
  }

  /** As on Node, records of the default store do not name it. */
  #within(): Pick<AuditRecord, "namespace"> {
    return this.#name === null || this.#name === DEFAULT_NAMESPACE ? {} : { namespace: this.#name };
  }

  /** Handles requests from worker.ts, and from the bindings of the owner's Workers. */
  async fetch(sent: Request): Promise<Response> {
    const settings = (this.#settings ??= settingsOf(this.#env));
    const { path } = pathAndQuery(sent.url);
    if (this.#isReplaced) return refusal(503, "unavailable", "the state has just been replaced: try again", { "retry-after": "1" });
    const [, administered, part] = ADMIN_PATH.exec(path) ?? [];
    // The Worker checks this too, but a user's own Worker may forward requests unchecked.
    if (administered !== undefined && !(await mayAdminister(sent, settings))) return adminRequired();
    const chosen = namespaceOf(sent, settings);
    if (administered === undefined && "why" in chosen) return noNamespace(chosen); // only bindings get here without the check of the Worker
    const request = "name" in chosen && chosen.path !== path ? atPath(sent, chosen.path) : sent;
    this.#name ??= administered ?? (chosen as Chosen).name;
    const base = administered === undefined ? (chosen as Chosen).base : `/ns/${administered}`;
    const owners = administered === undefined ? await ownersRequest(request, settings) : request;
    const isStranger = owners === undefined && !settings.isOpen;
    // Unauthorised requests must store nothing, or they could fill the directory and the storage.
    if (isStranger && this.#opened === null && !(await this.#areNewOnesOpen("GET", settings))) return closed(request, accessOf(settings));
    const open = await this.#open();
    const { member } = open;
    member.setName(this.#name);
    const listing = member.isListed ? undefined : this.#register(open);
    try {
      if (administered !== undefined) {
        const whose = { from: addressIn(request), request: `${request.method} ${path}`, user: ROOT };
        const audit = (done: AuditedOperation): void => open.audit?.({ ...whose, ...done });
        const { storage } = this.#state;
        const onReplacing = (): void => void (this.#isReplaced = true);
        const target = { member, storage, onReplacing, onReplaced: () => this.#restart(), audit };
        if (part === "/backups") return await administerBackups(request, target);
        return await (part === undefined ? administer(request, target) : administerSnapshot(request, target));
      }
      if (isStranger) {
        if (member.audience === "owner") await listing; // which may enable anonymous access
        if (member.audience === "owner") return closed(request, member.app.access);
        if (member.audience === "everybody") warnOfOpenStore(this.#name);
      }
      // The URL of the request is known to reach this namespace.
      if (!isOwnersUrl(sent.url)) this.#clientUrl = originOf(sent.url) + (sent.headers.get(MOUNT) ?? "") + base;
      return withBase(await this.#respond(owners ?? request, open, owners && ROOT), base);
    } finally {
      if (!this.#isReplaced) open.sockets.checkpoint();
      member.runMaintenance();
    }
  }

  /** @param user overrides the request's credentials, if set */
  async #respond(request: Request, { member, sockets }: Open, user: string | undefined): Promise<Response> {
    const upgrade = sockets.upgradeFor(request, user, (socket) => this.#state.acceptWebSocket(socket));
    const connection = { isSecure: request.url.startsWith("https:"), certificateName: user, from: addressIn(request), upgrade };
    const reply = await member.app.app.fetch(request, connection);
    // Tell v1 clients to watch with a WebSocket, because the object can sleep behind a WebSocket but not behind a stream.
    if (reply.headers.has(TIME)) reply.headers.set("quorate-watch", "websocket");
    return reply;
  }

  /** Whether a restore has made this instance stale. */
  #isReplaced = false;
  /** Restarts the object, so that the next instance reads the new state. Open streams are closed, and their clients resume. */
  #restart(): void {
    setTimeout(() => this.#state.abort("the state was replaced"), RESPONSE_MS);
  }

  /** Adds the namespace to the directory. Retried with each request until it succeeds. */
  #register({ member, settings }: Open): Promise<void> {
    if (this.#listing !== null) return this.#listing;
    this.#listing = this.#areNewOnesOpen("PUT", settings)
      .then((isOpen) => member.listed(isOpen))
      .catch((error: unknown) => log("error", "the namespace could not be listed", { namespace: this.#name, error }))
      .finally(() => (this.#listing = null));
    this.#state.waitUntil(this.#listing);
    return this.#listing;
  }
  #listing: Promise<void> | null = null;

  /** Queries the directory whether new namespaces allow anonymous access. @param method `PUT` also registers this one */
  async #areNewOnesOpen(method: "GET" | "PUT", settings: Settings): Promise<boolean> {
    const reply = await fetchDirectory(this.#env, settings, new Request(`https://directory/${this.#name}`, { method }));
    if (!reply.ok) throw new Error(`the directory answered with status ${reply.status}`);
    return ((await reply.json()) as { readonly wasOpen: boolean }).wasOpen;
  }

  async alarm(): Promise<void> {
    const { member, sockets } = await this.#open();
    if (this.#isReplaced) return this.#state.storage.setAlarm(Date.now() + NEXT_INSTANCE_MS);
    await member.handleAlarm();
    if (!this.#isReplaced) sockets.checkpoint();
  }

  async webSocketMessage(socket: HibernatableWebSocket, data: string | ArrayBuffer): Promise<void> {
    (await this.#open()).sockets.message(socket, data);
  }

  async webSocketClose(socket: HibernatableWebSocket, code: number, reason: string): Promise<void> {
    (await this.#open()).sockets.closed(socket);
    try {
      socket.close(code === 1005 || code === 1006 ? 1000 : code, reason); // completes the closing handshake
    } catch {
      return; // already closed
    }
  }

  async webSocketError(socket: HibernatableWebSocket): Promise<void> {
    (await this.#open()).sockets.closed(socket);
  }
}

/** The address of the client, which only the platform can set. */
const addressIn = (request: Request): string | undefined => request.headers.get("cf-connecting-ip") ?? undefined;

/** The access policy for a namespace that does not exist. */
const accessOf = ({ corsOrigins }: Settings): Access => new Access({ corsOrigins, hosts: ["*"] });

const closed = (request: Request, access: Access): Response =>
  toResponse(closedReply(pathAndQuery(request.url).path, CLOSED), request, access);
