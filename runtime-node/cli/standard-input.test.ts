/** Passwords and transactions on standard input, as editors and other programs save and send them. */
import { describe, expect, test } from "vitest";
import { readPassword } from "./commands/auth/password.ts";
import type { Input } from "./standard-input.ts";
import { transactionOf } from "./commands/keys/txn.ts";

/** Yields the chunks, then blocks if the pipe stays open. */
async function* pipe(chunks: readonly (string | Buffer)[], isOpen = false): Input & AsyncGenerator {
  for (const chunk of chunks) yield Buffer.from(chunk as string);
  if (isOpen) throw new Error("it was read further than needed");
}

/** The same text as Notepad and old programs save it. */
const formsOf = (text: string): Buffer[] => [
  Buffer.from(`\ufeff${text.replaceAll("\n", "\r\n")}`),
  Buffer.from(text.replaceAll("\n", "\r")),
];

/** Splits multi-byte characters and line endings across chunks. */
const inBytes = (bytes: Buffer): Buffer[] => [bytes.subarray(0, 4), ...Array.from(bytes.subarray(4), (byte) => Buffer.of(byte))];

describe("readPassword()", () => {
  test("returns the only line, with any line end", async () => {
    for (const form of [...formsOf("\npäss word\n"), "päss word", "päss word\n\n"]) {
      expect(await readPassword(pipe([form]))).toBe("päss word");
      expect(await readPassword(pipe(inBytes(Buffer.from(form as string))))).toBe("päss word");
    }
    expect(await readPassword(pipe(["secret\nsecret\n"]))).toBe("secret");
  });

  test("does not wait for the end of the pipe", async () => {
    expect(await readPassword(pipe(["sec", "ret\n"], true))).toBe("secret");
  });

  test.each([
    ["Password\nsecret\n", "there are several different lines"],
    ["secret \n", "it begins or ends with white space"],
    ["\x1b[32msecret\x1b[0m\n", "it has a control character"],
    [Buffer.from("\np\xe4ss\n", "latin1"), "standard input is not UTF-8 text"],
    [Buffer.from("pass\n", "utf16le"), "standard input is not UTF-8 text"],
    ["\n \n", "standard input is empty"],
    ["", "standard input is empty"],
  ])("refuses %j as ambiguous", async (input, message) => {
    await expect(readPassword(pipe([input]))).rejects.toThrow(message);
  });
});

describe("transactionOf()", () => {
  const TEXT = '# once\nversion("a") = "1"\n\nput a ü\nget a\n\nget a\n\n';
  const read = (chunks: readonly (string | Buffer)[], isOpen?: boolean): Promise<object[][]> =>
    transactionOf(() => {}, pipe(chunks, isOpen));
  const sizes = async (text: string): Promise<number[]> => (await read([text])).map((part) => part.length);

  test("returns the same for each form of a file", async () => {
    const expected = await read([TEXT]);
    expect(expected).toMatchObject([
      [{ key: "YQ==", target: "VERSION", version: "1" }],
      [{ request_put: { key: "YQ==", value: "w7w=" } }, { request_range: { key: "YQ==" } }],
      [{ request_range: { key: "YQ==" } }],
    ]);
    const typed = TEXT.replace("version", "VERSION").replace("put", "Put");
    for (const form of [...formsOf(TEXT), TEXT.trimEnd(), `${TEXT}\n\n`, TEXT.replaceAll("\n", " \n"), typed]) {
      expect(await read([form])).toEqual(expected);
      expect(await read(inBytes(Buffer.from(form as string)))).toEqual(expected);
    }
  });

  test("prompts for each part, and does not wait for EOF after the third", async () => {
    const prompts: string[] = [];
    await transactionOf((question) => prompts.push(question), pipe(["\n", "put a 1\n\n", "\n"], true));
    expect(prompts).toEqual(["compares:\n", "success requests (get, put, del):\n", "failure requests (get, put, del):\n"]);
  });

  test("accepts a file without the empty lines at its end", async () => {
    expect(await sizes("\nput a 1")).toEqual([0, 1, 0]);
    expect(await sizes('mod("a") = "0"\n\n\nput a 1')).toEqual([1, 0, 1]);
    expect(await sizes("\n\n\n")).toEqual([0, 0, 0]);
  });

  test.each([
    ["\n\nput a 2\n\n", "the operations are in the third part, which never runs without conditions. Each empty line ends a part"],
    [TEXT.replaceAll("\n\n", "\n\n\n"), "line 9 is after the third part: get a. Each empty line ends a part"],
    [`\n${TEXT}`, 'line 3 is a condition, but after the first part: version("a") = "1". Each empty line ends a part'],
    [`Set a\n${TEXT}`, "malformed comparison: Set a (begin it with # if it is a title or a comment)"],
    ['mod("a") > 0\n\nput a 2\n\n\n', 'malformed comparison: mod("a") > 0 (expected such as mod("key") > "0")'],
    ['\nput a "2\n\n\n', 'put a "2: unterminated quote'],
    ["mod(“a”) > “0”\n\nput a 2\n\n\n", 'it has a typographic quote (U+201C): type " instead'],
    ["\nput a “2”\n\n\n", "“2” has typographic quotes"],
    [Buffer.from("\nput a \xfc\n\n\n", "latin1"), "standard input is not UTF-8 text"],
    ['version("a") = "1"\n', "EOF: each of the three parts ends with an empty line"],
    ['version("a") = "1"\n\n', "EOF: each of the three parts ends with an empty line"],
    ["", "EOF: each of the three parts ends with an empty line"],
  ])("refuses %j", async (input, message) => {
    await expect(read([input])).rejects.toThrow(message);
  });
});
