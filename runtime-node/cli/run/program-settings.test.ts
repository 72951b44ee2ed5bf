import { expect, test } from "vitest";
import type { Bytes } from "../../../core/bytes/bytes.ts";
import { BinaryValue } from "../render/sources.ts";
import { type Wanted, settingsFor } from "./program-settings.ts";

function settings(config: Record<string, Record<string, unknown>>, wanted: Partial<Wanted> = {}) {
  const data = { services: {}, config, keys: {}, under: {} };
  return settingsFor(data, { configs: Object.keys(config), fileKeys: [], environment: { PATH: "/bin" }, ...wanted });
}

test("keys become variables, or files on request; a later configuration takes precedence", () => {
  const values = { shared: { "db.max-size": 5, colour: "blue" }, app: { colour: "it's\n$red", "2nd": { a: [1] }, cert: "-----" } };
  expect(settings(values, { fileKeys: ["cert"] })).toEqual({
    variables: { DB_MAX_SIZE: "5", COLOUR: "it's\n$red", _2ND: '{"a":[1]}' },
    files: { CERT_FILE: "-----" },
  });
});

test.each([
  [{ app: {} }, "the configuration app has no values"],
  [{ app: { "a.b": 1, "a-b": 2 } }, "a.b and a-b would both be the variable A_B"],
  [{ app: { path: "x" } }, "path would replace the variable PATH, which is set already"],
  [{ app: { ld_preload: "x" } }, "ld_preload would be the variable LD_PRELOAD, which makes programs run other code"],
  [{ app: { a: "\0" } }, "a has a zero byte"],
])("%j cannot be passed to a program", (config, why) => {
  expect(() => settings(config as unknown as Record<string, Record<string, unknown>>)).toThrow(why);
});

test("a value for --file must exist", () => {
  expect(() => settings({ app: { a: 1 } }, { fileKeys: ["key"] })).toThrow("there is no value key, which --file names");
});

test("underscores in a key stay as they are", () => {
  const { variables } = settings({ app: { A__B: 1, a_b: 2, __c__: 3, "d--e": 4, "f._g": 5 } });
  expect(variables).toEqual({ A__B: "1", A_B: "2", __C__: "3", D_E: "4", F_G: "5" });
});

test.each([
  [{ environment: { PORT: "80" } }, { PORT: "80" }],
  [{ environment: { PORT: "81" }, overridden: ["PORT"] }, { PORT: "80" }],
  [{ environment: { PORT: "81" }, kept: ["PORT"] }, {}],
  [{ environment: {}, kept: ["PORT"] }, { PORT: "80" }],
])("with %j, port=80 gives the variables %j", (wanted, variables) => {
  expect(settings({ app: { port: 80 } }, wanted).variables).toEqual(variables);
});

test("--override applies to the variable that it names, and never to one that loads code", () => {
  expect(() => settings({ app: { path: "x" } }, { overridden: ["PORT"] })).toThrow("--override PATH or --keep PATH");
  expect(() => settings({ app: { ld_preload: "x" } }, { overridden: ["LD_PRELOAD"] })).toThrow("makes programs run other code");
});

test("only a file can hold a zero byte, or a value that is not text", () => {
  const config = { app: { zero: "\0", binary: new BinaryValue("\xff" as Bytes) } };
  expect(settings(config, { fileKeys: ["zero", "binary"] }).files).toEqual({ ZERO_FILE: "\0", BINARY_FILE: Buffer.of(0xff) });
  expect(settings(config, { fileKeys: ["zero"] }).variables).toEqual({});
});

test("the path of a file replaces an inherited variable even if that equals its content", () => {
  const wanted = { fileKeys: ["cert"], environment: { CERT_FILE: "same" } };
  expect(() => settings({ app: { cert: "same" } }, wanted)).toThrow("cert would replace the variable CERT_FILE");
});
