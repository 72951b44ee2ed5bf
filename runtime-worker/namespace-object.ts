/**
 * A namespace as a Durable Object. It passes the platform's events to the member. Only worker.ts sends requests to it.
 */
import { atPath, originOf, pathAndQuery, toResponse, withBase } from "../core/api/http/exchange-fetch.ts";
import { readChange } from "../core/api/admin/namespace-admin.ts";
import { errNamespaceClosed, errNoSuchNamespace, revisionAfterDeletion } from "../core/store/namespace-registry.ts";
import { closedReply, errorReply } from "../core/api/http/pages.ts";
import { Access } from "../core/api/http/access.ts";
import { hasTables } from "../adapters/durable-object-storage/schema.ts";
import { TIME } from "../core/api/v1/framework/reply.ts";
import { type NameHistory, askForWakeUp, fetchDirectory, findNamespace } from "./directory-object.ts";
import { isOwnersUrl } from "../core/owner-address.ts";
import { ROOT } from "../core/store/auth/auth-store.ts";
import { administer, administerBackups, administerSnapshot } from "./administration.ts";
import { noNamespace, adminRefusal, adminRequired, badSetting, refusal } from "./refusal.ts";
import { checkedSettings } from "./checked-settings.ts";
import { HibernatingSockets } from "./hibernating-sockets.ts";
import { NamespaceMember } from "./namespace-member.ts";
import { log, logAudit } from "./log.ts";
import type { Audit, AuditRecord } from "../core/access/audited-member.ts";
import { CREATED_HEADER } from "../core/api/http/choose-namespace.ts";
import { DEFAULT_NAMESPACE } from "../core/store/default-namespace.ts";
import { ADMIN_PATH, MOUNT, namespaceOf } from "./namespaces.ts";
import { mayAdminister, ownersRequest } from "./owner.ts";
import { type Env, QUOTA_BYTES_MAX, SettingError, type Settings } from "./settings.ts";
import { VERSION } from "./version.ts";
import { WakeUpRequest } from "./wake-ups.ts";
import type { AuditedOperation } from "./administered.ts";

const CLOSED =
  "this store has no users yet, or authentication is not enabled, so it answers only its owner, who sends the secret ADMIN_TOKEN as a " +
  'bearer token. To admit scoped tokens and users, run "quorate user add root --no-password" and "quorate auth enable" with ' +
  '--token ADMIN_TOKEN. Setting OPEN to "true" would let everybody read and write';
/** Throttles warnings, since an object restarts on every wake-up. */
const WARN_MS = 3_600_000;
let warnedOfMoveAt = -Infinity;

/** After a move, the app commits at its new store, so the jobs of the original would be delivered again and again. */
function warnOfMove(): void {
  if (Date.now() - warnedOfMoveAt < WARN_MS) return;
  warnedOfMoveAt = Date.now();
  log("warn", 'QUORATE_URL is set, but this Worker\'s own store still has jobs: if it has been moved, run "quorate jobs pause" at it', {});
}

/** Time for the response to be sent before the instance is stopped. */
const RESPONSE_MS = 100;
/** Delay for an alarm that the next instance must handle. */
const NEXT_INSTANCE_MS = 1_000;
/** Interval at which an alarm is postponed while a variable is invalid. */
const BAD_SETTING_RETRY_MS = 60_000;
/** RFC 6455 section 7.4.1. */
const GOING_AWAY = 1001;

interface Open {
  readonly member: NamespaceMember;
  readonly sockets: HibernatingSockets;
  readonly settings: Settings;
  readonly audit: Audit | undefined;
  readonly wakeUp: WakeUpRequest;
}

export class QuorateNamespace {
  readonly #state: DurableObjectState;
  readonly #env: Env;
  /** null while there are no tables, or a variable is invalid. */
  #opened: Promise<Open> | null = null;
  readonly #settings: Settings | SettingError;
  #name: string | null = null;
  #clientUrl: string | null = null;
  /** Requests that have no response yet. */
  #requests = 0;

  constructor(state: DurableObjectState, env: Env) {
    this.#state = state;
    this.#env = env;
    // The platform answers pings itself, without waking the object.
    state.setWebSocketAutoResponse(new WebSocketRequestResponsePair("ping", "pong"));
    this.#settings = checkedSettings(env);
    // An exception would reach clients as a lost connection.
    if (this.#settings instanceof SettingError) return;
    if (hasTables(state.storage.sql)) void this.#open(this.#settings);
  }

  /** @param history required if there are no tables */
  #open(settings: Settings, history?: NameHistory): Promise<Open> {
    return (this.#opened ??= this.#state.blockConcurrencyWhile(() => this.#assemble(settings, history)));
  }

  async #assemble(settings: Settings, history: NameHistory | undefined): Promise<Open> {
    const onError = (error: unknown, where: Readonly<Record<string, unknown>>): void =>
      log("error", "a request failed", { namespace: this.#name, ...where, error });
    const audit = settings.hasAuditLog ? (record: AuditRecord) => logAudit({ ...this.#within(), ...record }) : undefined;
    const member = await NamespaceMember.open({
      storage: this.#state.storage,
      settings,
      version: VERSION,
      history,
      backupPlace: this.#env.BACKUPS && { bucket: this.#env.BACKUPS, objectId: this.#state.id.toString() },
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
    const ask = (resetMs: number): Promise<void> => askForWakeUp(this.#env, settings, { name: this.#name!, resetMs });
    return { member, sockets, settings, audit, wakeUp: new WakeUpRequest(this.#state.storage.sql, ask) };
  }

  /** As on Node, records of the default store do not name it. */
  #within(): Pick<AuditRecord, "namespace"> {
    return this.#name === null || this.#name === DEFAULT_NAMESPACE ? {} : { namespace: this.#name };
  }

  /** Handles requests from worker.ts, and from the bindings of the owner's Workers. */
  async fetch(sent: Request): Promise<Response> {
    const settings = this.#settings;
    if (settings instanceof SettingError) return badSetting(sent, this.#env, settings);
    const [, administered, part] = ADMIN_PATH.exec(pathAndQuery(sent.url).path) ?? [];
    if (this.#isReplaced) return replaced();
    this.#requests++;
    try {
      if (administered === undefined) return await this.#serve(sent, settings);
      // The Worker checks this too, but a user's own Worker may forward requests unchecked.
      if (!(await mayAdminister(sent, settings))) return adminRequired();
      this.#name ??= administered;
      return await this.#administer(sent, part, settings).catch(adminRefusal);
    } catch (error) {
      if (error instanceof SettingError) return badSetting(sent, this.#env, error);
      throw error;
    } finally {
      this.#requests--;
    }
  }

  async #serve(sent: Request, settings: Settings): Promise<Response> {
    const chosen = namespaceOf(sent, settings);
    if ("why" in chosen) return noNamespace(chosen); // only bindings get here without the check of the Worker
    const { name, path, base } = chosen;
    const request = path === pathAndQuery(sent.url).path ? sent : atPath(sent, path);
    this.#name ??= name;
    const owners = await ownersRequest(request, settings);
    const isStranger = owners === undefined && !settings.isOpen;
    // Unauthorised requests must store nothing, or they could fill the directory and the storage.
    if (owners === undefined && !(await this.#exists())) {
      if (isStranger) return closed(request, accessOf(settings));
      const { hadAuth } = await this.#nameHistory(settings);
      if (hadAuth === true) return toResponse(errorReply(path, errNamespaceClosed(name)), request, accessOf(settings));
    }
    return this.#whileOpen(settings, async (open) => {
      const { member } = open;
      if (isStranger && !member.replica.store.auth.enabled) return closed(request, member.app.access);
      // The URL of the request is known to reach this namespace.
      if (!isOwnersUrl(sent.url)) this.#clientUrl = originOf(sent.url) + (sent.headers.get(MOUNT) ?? "") + base;
      const existed = name === DEFAULT_NAMESPACE || member.exists;
      const response = await this.#respond(owners ?? request, open, owners && ROOT);
      if (!existed && member.exists) response.headers.set(CREATED_HEADER, name);
      return withBase(response, base);
    });
  }

  /** @param part of the path after the name @throws QuorateError */
  async #administer(request: Request, part: string | undefined, settings: Settings): Promise<Response> {
    const [name, { method }, { path, query }] = [this.#name!, request, pathAndQuery(request.url)];
    const change = part === undefined ? readChange(name, { method, query, body: await request.text() }, QUOTA_BYTES_MAX) : null;
    // As on Node, the default store can always be inspected. Backups outlast their namespace.
    const mustExist = part === "/backups" ? method === "POST" : method === "GET";
    if (mustExist && name !== DEFAULT_NAMESPACE && !(await this.#exists())) throw errNoSuchNamespace(name);
    return this.#whileOpen(settings, async (open) => {
      const whose = { from: addressIn(request), request: `${method} ${path}`, user: ROOT };
      const audit = (done: AuditedOperation): void => open.audit?.({ ...whose, ...done });
      const onReplacing = (): void => void (this.#isReplaced = true);
      const target = { member: open.member, storage: this.#state.storage, onReplacing, onReplaced: () => this.#restart(), audit };
      if (part === "/backups") return administerBackups(request, target);
      // Releases before 0.4 listed namespaces without the cluster ID, by which a restore recognises the file.
      if (part === "/snapshot" && method === "GET" && open.member.exists) await this.#register(open);
      if (change?.op === "delete") await this.#listing; // which must reach the directory first
      if (this.#isReplaced) return replaced();
      if (part === "/snapshot") return administerSnapshot(request, name, target, (id) => findNamespace(this.#env, settings, id));
      return administer(change, { ...target, name, remove: () => this.#remove(open) });
    });
  }

  async #exists(): Promise<boolean> {
    return (await this.#opened)?.member.exists === true;
  }

  /** Opens the namespace for a request, and lists it once it exists. */
  async #whileOpen(settings: Settings, respond: (open: Open) => Promise<Response>): Promise<Response> {
    const history = this.#opened === null ? await this.#nameHistory(settings) : undefined;
    const open = await this.#open(settings, history);
    if (this.#isReplaced) return replaced();
    const { member } = open;
    const existed = member.exists;
    member.setName(this.#name!);
    if (existed && !member.isListed) void this.#register(open);
    try {
      return await respond(open);
    } finally {
      if (!this.#isReplaced) {
        open.sockets.checkpoint();
        member.runMaintenance();
        member.expireIfUnused();
        if (!existed && member.exists && !member.isListed) await this.#register(open);
        this.#askForWakeUp(open);
      }
    }
  }

  #askForWakeUp({ member, wakeUp }: Open): void {
    if (this.#isReplaced || !member.exists) return;
    const onError = (error: unknown): void =>
      log("warn", "no wake-up was arranged for the next reset of the daily limits", { namespace: this.#name, error });
    this.#state.waitUntil(wakeUp.cover(member.nextWorkMs).catch(onError));
  }

  /** The directory learns the revision first, so that it is never lost. If a step fails, the namespace still exists with all its data. */
  async #remove({ member, settings }: Open): Promise<void> {
    const { revision, auth } = member.replica.store;
    const record = `?nextRevision=${revisionAfterDeletion(revision)}&hadAuth=${auth.enabled}`;
    this.#isReplaced = true;
    try {
      member.haltForDeletion();
      await this.#askDirectory("DELETE", settings, record);
      for (const socket of this.#state.getWebSockets()) closeSocket(socket, GOING_AWAY, "the namespace was deleted");
      await member.deleteStorage();
      this.#isDeleted = true;
    } finally {
      this.#restart();
    }
  }

  /** Deletes the tables of a namespace that has only been read. While sockets are open, the last one to close sets the alarm again. */
  async #removeUnused({ member }: Open): Promise<void> {
    if (this.#state.getWebSockets().length > 0) return;
    if (this.#requests > 0 || member.replica.watchesUsed > 0) return member.expireIfUnused();
    this.#opened = null;
    member.halt();
    await this.#state.blockConcurrencyWhile(() => member.deleteStorage());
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

  /** Whether a restore or a deletion has made this instance stale. */
  #isReplaced = false;
  #isDeleted = false;
  /** Restarts the object, so that the next instance reads the new state. Open streams are closed, and their clients resume. */
  #restart(): void {
    setTimeout(() => this.#state.abort("the state was replaced"), RESPONSE_MS);
  }

  /** Adds the namespace to the directory. Retried with each request until it succeeds. */
  #register({ member, settings }: Open): Promise<void> {
    if (this.#listing !== null) return this.#listing;
    this.#listing = this.#askDirectory("PUT", settings, `?clusterId=${member.replica.clusterId}`)
      .then(() => member.listed())
      .catch((error: unknown) => log("error", "the namespace could not be listed", { namespace: this.#name, error }))
      .finally(() => (this.#listing = null));
    this.#state.waitUntil(this.#listing);
    return this.#listing;
  }
  #listing: Promise<void> | null = null;

  /** Read once, because only this object changes it, and then restarts. */
  async #nameHistory(settings: Settings): Promise<NameHistory> {
    return (this.#history ??= await this.#askDirectory("GET", settings));
  }
  #history: NameHistory | undefined;

  /** See `QuorateDirectory.fetch`. */
  async #askDirectory(method: "GET" | "PUT" | "DELETE", settings: Settings, query = ""): Promise<NameHistory> {
    const reply = await fetchDirectory(this.#env, settings, new Request(`https://directory/${this.#name}${query}`, { method }));
    if (!reply.ok) throw new Error(`the directory answered with status ${reply.status}`);
    return (await reply.json()) as NameHistory;
  }

  async alarm(): Promise<void> {
    // The platform drops an alarm that keeps failing. Schedules would then not continue after the correction.
    if (this.#settings instanceof SettingError) return this.#state.storage.setAlarm(Date.now() + BAD_SETTING_RETRY_MS);
    const open = await this.#opened;
    if (open === null || this.#isDeleted) return;
    if (this.#isReplaced) return this.#state.storage.setAlarm(Date.now() + NEXT_INSTANCE_MS);
    const usesOtherStore = Boolean((this.#env as { readonly QUORATE_URL?: unknown }).QUORATE_URL);
    if (usesOtherStore && open.member.hasActiveJobs) warnOfMove();
    await open.member.handleAlarm();
    if (this.#isReplaced) return;
    open.sockets.checkpoint();
    if (!open.member.exists) await this.#removeUnused(open);
  }

  async webSocketMessage(socket: HibernatableWebSocket, data: string | ArrayBuffer): Promise<void> {
    if (this.#settings instanceof SettingError) return closeSocket(socket, GOING_AWAY, "a variable of the Worker is invalid");
    const open = await this.#opened;
    if (open === null) closeSocket(socket, GOING_AWAY, "the namespace was deleted");
    else open.sockets.message(socket, data);
  }

  async webSocketClose(socket: HibernatableWebSocket, code: number, reason: string): Promise<void> {
    await this.webSocketError(socket);
    closeSocket(socket, code === 1005 || code === 1006 ? 1000 : code, reason); // completes the closing handshake
  }

  async webSocketError(socket: HibernatableWebSocket): Promise<void> {
    const open = await this.#opened;
    open?.sockets.closed(socket);
    if (!this.#isReplaced) open?.member.expireIfUnused();
  }
}

function closeSocket(socket: HibernatableWebSocket, code: number, reason: string): void {
  try {
    socket.close(code, reason);
  } catch {
    return; // already closed
  }
}

const replaced = (): Response => refusal(503, "unavailable", "the state has just been replaced: try again", { "retry-after": "1" });

/** The address of the client, which only the platform can set. */
const addressIn = (request: Request): string | undefined => request.headers.get("cf-connecting-ip") ?? undefined;

/** The access policy for a namespace that does not exist. */
const accessOf = ({ corsOrigins }: Settings): Access => new Access({ corsOrigins, hosts: ["*"] });

const closed = (request: Request, access: Access): Response =>
  toResponse(closedReply(pathAndQuery(request.url).path, CLOSED), request, access);
