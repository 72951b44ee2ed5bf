/** Setting types: how each parses the text of a flag or variable, and how errors and the reference page describe it. */
import * as z from "zod";
import { isDomain } from "../../core/discovery/instances.ts";
import { parseDuration } from "../../core/recipes/durations.ts";
import { plainText } from "./look-alikes.ts";
import { parseSize } from "./size.ts";

/** Describes the expected value of a setting. */
export interface ValueMeta {
  /** In upper case, as shown in `--help`. */
  readonly placeholder: string;
  /** Completes "expected …". */
  readonly wants: string;
}

const describedAs = <T extends z.ZodType>(type: T, placeholder: string, wants: string): T => type.meta({ placeholder, wants });

/** Removes white space around a text, and leaves other values as they are. */
const trimmed = (value: unknown): unknown => (typeof value === "string" ? value.trim() : value);
const someText = z.preprocess(trimmed, z.string().min(1));

export const text = (placeholder: string, wants: string) => describedAs(someText, placeholder, wants);

/** A line end or a no-break space is never a part of a path, but a space can be. */
export const path = (placeholder = "FILE") =>
  describedAs(
    z.preprocess((value) => (typeof value === "string" ? value.replaceAll(/^[^\S ]+|[^\S ]+$/g, "") : value), z.string().min(1)),
    placeholder,
    "a path",
  );

export const flag = () => describedAs(z.preprocess(booleanFromText, z.boolean()), "BOOL", "true or false");

export const duration = () =>
  describedAs(
    z.string().refine((value) => parseDuration(value) !== undefined),
    "DURATION",
    "a duration such as 300ms, 5s or 1h30m",
  );

export const domain = () => describedAs(z.preprocess(trimmed, z.string().refine(isDomain)), "DOMAIN", "a domain name such as svc.example");

/** A base URL as in `OTEL_EXPORTER_OTLP_ENDPOINT`. */
export const baseUrl = (wants: string) =>
  describedAs(
    z.string().refine((value) => /^https?:\/\/[^?#]+$/.test(value) && URL.canParse(value)),
    "URL",
    wants,
  );

/** A number, with or without a unit that fits the placeholder. */
export const whole = (min: number, max: number, placeholder: "N" | "BYTES" | "MS" | "SECONDS" | "YEARS" = "N") => {
  const [lowest, highest] = [min === -Number.MAX_SAFE_INTEGER, max === Number.MAX_SAFE_INTEGER];
  const limits = lowest && highest ? "" : highest ? ` of at least ${min}` : ` from ${min} to ${max}`;
  const type = z.preprocess((value) => numberFromText(value, placeholder), z.int().min(min).max(max));
  return describedAs(type, placeholder, `a whole number${limits}`);
};

/** One of a few words, in any letter case. */
export const word = <const T extends readonly string[]>(words: T, placeholder: string) => {
  const type = z.preprocess((value) => {
    const plain = typeof value === "string" ? plainText(value).toLowerCase() : value;
    return words.find((one) => one.toLowerCase() === plain) ?? value;
  }, z.enum(words));
  return describedAs(type, placeholder, `${words.slice(0, -1).join(", ")} or ${words.at(-1)}`);
};

const list = <T extends z.ZodType>(item: T, placeholder: string, wants: string) =>
  describedAs(z.preprocess(listFromText, z.array(item).min(1)), placeholder, wants);

export const texts = (placeholder: string, wants: string) => list(someText, placeholder, wants);

/** @param isOne decides whether a text is one of the names */
export const names = (isOne: (name: string) => boolean, placeholder: string, wants: string) =>
  list(z.string().refine(isOne), placeholder, wants);

/** `http://host:port` or `https://host:port`, without a path. */
const httpUrl = z.preprocess(
  (value) => (typeof value === "string" ? value.trim().replace(/^https?:/i, (scheme) => scheme.toLowerCase()) : value),
  z.string().refine(isHttpUrl),
);

export const httpUrls = () =>
  list(httpUrl, "URLS", "one or more of http://HOST:PORT or https://HOST:PORT, separated by commas, without a path");

/** An HTTP URL or a Unix socket. Go's URLs do not distinguish a relative path from a host. */
const clientUrl = z.union([httpUrl, z.preprocess(trimmed, z.string().regex(/^unixs?:\/\/[^?#]+$/))]);

export const clientUrls = () =>
  list(
    clientUrl,
    "URLS",
    "one or more of http://HOST:PORT, https://HOST:PORT, unix://PATH or unixs://PATH, separated by commas, without a path after a port",
  );

/** A structured value: JSON in flags and variables, nested YAML in the settings file. */
export const nested = <T extends z.ZodType>(parts: T, wants: string) => describedAs(z.preprocess(valueFromJson, parts), "JSON", wants);

function numberFromText(value: unknown, placeholder: string): unknown {
  if (typeof value !== "string") return value;
  const plain = plainText(value);
  if (/^-?[0-9]+(\.0+)?$/.test(plain)) return Number(plain);
  if (placeholder === "BYTES") return parseSize(plain) ?? value;
  const ms = placeholder === "MS" || placeholder === "SECONDS" ? parseDuration(plain) : undefined;
  return ms === undefined ? value : placeholder === "MS" ? ms : ms / 1_000;
}

/** Accepts the spellings of Go's flags and of YAML 1.1, which etcd reads. */
function booleanFromText(value: unknown): unknown {
  if (typeof value !== "string") return value;
  const plain = plainText(value);
  if (/^(1|t|true|y|yes|on)$/i.test(plain)) return true;
  return /^(0|f|false|n|no|off)$/i.test(plain) ? false : value;
}

/** Splits at commas. A comma at the end adds nothing. */
function listFromText(value: unknown): unknown {
  if (typeof value !== "string") return value;
  const items = value.split(",").map((item) => item.trim());
  return items.filter((item) => item !== "");
}

function valueFromJson(value: unknown): unknown {
  if (typeof value !== "string") return value;
  try {
    return JSON.parse(value);
  } catch {
    return value;
  }
}

function isHttpUrl(value: string): boolean {
  const found = /^https?:\/\/(\[[0-9a-fA-F:.]+\]|[^/?#@:[\]\s]+):([0-9]{1,5})\/?$/.exec(value);
  return found !== null && Number(found[2]) <= 65535;
}
