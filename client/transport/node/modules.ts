/** Node's built-in modules, without an import, which would break bundles for other runtimes. The types are the parts that are used. */

/** The callback of a write. */
export type WriteDone = (error?: (Error & { readonly code?: string }) | null) => void;

export interface Socket {
  readonly writable: boolean;
  readonly readableEnded: boolean;
  readonly connecting: boolean;
  readonly destroyed: boolean;
  readonly errored: Error | null;
  _httpMessage: unknown;
  _write: (chunk: unknown, encoding: string, done: WriteDone) => void;
  _writev: (chunks: unknown, done: WriteDone) => void;
  on(event: string, listener: (bytes: Uint8Array) => void): void;
  once(event: string, listener: () => void): void;
  off(event: string, listener: () => void): void;
  setKeepAlive(enable: boolean, delayMs: number): void;
  setNoDelay(enable: boolean): void;
  setTimeout(ms: number): void;
  ref(): void;
  unref(): void;
  destroy(error?: Error): void;
}

export interface IncomingMessage {
  readonly statusCode: number;
  readonly statusMessage: string;
  readonly headers: Readonly<Record<string, string | undefined>>;
  /** Names and values alternate. */
  readonly rawHeaders: readonly string[];
  /** Whether all of it has arrived, even if a part is unread. */
  readonly complete: boolean;
  on(event: "data", listener: (chunk: Uint8Array<ArrayBuffer>) => void): void;
  on(event: "end" | "error", listener: (error: unknown) => void): void;
  pause(): void;
  resume(): void;
}

export interface ClientRequest {
  readonly writableEnded: boolean;
  readonly writableFinished: boolean;
  readonly destroyed: boolean;
  on(event: "response", listener: (message: IncomingMessage) => void): void;
  on(event: "error" | "close", listener: (error: unknown) => void): void;
  write(chunk: Uint8Array, onWritten: () => void): void;
  end(chunk?: Uint8Array): void;
}

export interface Decompressor extends AsyncIterable<Uint8Array<ArrayBuffer>> {
  readonly destroyed: boolean;
  write(chunk: Uint8Array, onWritten: () => void): void;
  end(): void;
  destroy(): void;
}

/** Calls a function in a stored asynchronous context. */
export type RunInContext = <Args extends unknown[], Result>(task: (...args: Args) => Result, ...args: Args) => Result;

type DecompressorName = "Gunzip" | "Inflate" | "InflateRaw" | "BrotliDecompress" | "ZstdDecompress";

interface Modules {
  readonly async_hooks: { readonly AsyncLocalStorage: { snapshot(): RunInContext } };
  readonly http: { readonly ClientRequest: new (options: object) => ClientRequest };
  readonly net: { connect(options: object): Socket; isIP(host: string): number };
  readonly tls: { connect(options: object): Socket };
  readonly buffer: { readonly Buffer: { from(text: string): Uint8Array } };
  readonly diagnostics_channel: { hasSubscribers(name: string): boolean };
  readonly zlib: Readonly<Record<`create${DecompressorName}`, () => Decompressor>>;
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
