/** Node's built-in modules, without an import, which would break bundles for other runtimes. The types are the parts that are used. */

export interface Socket {
  readonly writable: boolean;
  readonly readableEnded: boolean;
  once(event: string, listener: () => void): void;
  emit(event: string): void;
  setKeepAlive(enable: boolean, delayMs: number): void;
  setTimeout(ms: number): void;
  unref(): void;
  destroy(): void;
}

export interface Agent {
  readonly freeSockets: Readonly<Record<string, readonly Socket[] | undefined>>;
  getName(options: { readonly host: string; readonly port: string }): string;
  keepSocketAlive(socket: Socket): boolean;
}

export interface IncomingMessage {
  readonly statusCode: number;
  readonly statusMessage: string;
  readonly headers: Readonly<Record<string, string | undefined>>;
  /** Names and values alternate. */
  readonly rawHeaders: readonly string[];
  readonly socket: Socket;
  on(event: "data", listener: (chunk: Uint8Array<ArrayBuffer>) => void): void;
  on(event: "end" | "error", listener: (error: unknown) => void): void;
  pause(): void;
  resume(): void;
}

export interface ClientRequest {
  readonly reusedSocket: boolean;
  readonly writableEnded: boolean;
  readonly writableFinished: boolean;
  readonly destroyed: boolean;
  on(event: "socket", listener: (socket: Socket) => void): void;
  on(event: "response", listener: (message: IncomingMessage) => void): void;
  on(event: "error" | "timeout" | "close", listener: (error: unknown) => void): void;
  write(chunk: Uint8Array, onWritten: () => void): void;
  end(chunk?: Uint8Array): void;
  destroy(): void;
}

type Decompress = (bytes: Uint8Array, done: (error: Error | null, result: Uint8Array<ArrayBuffer>) => void) => void;

interface Modules {
  readonly http: { readonly Agent: new (options: object) => Agent; readonly ClientRequest: new (options: object) => ClientRequest };
  readonly https: Pick<Modules["http"], "Agent">;
  readonly buffer: { readonly Buffer: { from(text: string): Uint8Array } };
  readonly diagnostics_channel: { hasSubscribers(name: string): boolean };
  readonly zlib: Readonly<Record<"gunzip" | "inflate" | "inflateRaw" | "brotliDecompress" | "zstdDecompress", Decompress>>;
}

interface Globals {
  readonly navigator?: { readonly userAgent?: string };
  readonly process?: { getBuiltinModule?(name: string): unknown };
}

const globals = globalThis as Globals;
const loaded: Partial<Record<keyof Modules, unknown>> = {};

/** Whether `builtIn` works. Other runtimes imitate `process`, but not the user agent. */
export const isNode = (): boolean =>
  globals.navigator?.userAgent?.startsWith("Node.js/") === true && globals.process?.getBuiltinModule !== undefined;

/** Loads a module on its first use. */
export function builtIn<Name extends keyof Modules>(name: Name): Modules[Name] {
  return (loaded[name] ??= globals.process!.getBuiltinModule!(name)) as Modules[Name];
}
