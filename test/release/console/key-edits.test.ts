/** An edit or a restore changes what it shows, and nothing else. In a real browser, with authentication. */
import { describe, expect, test } from "vitest";
import { chromiumProgram } from "../../support/programs/chromium.ts";
import { KeyLab } from "./key-lab.ts";

describe.skipIf(chromiumProgram === undefined)("changing keys", () => {
  const lab = new KeyLab();
  const field = () => lab.page.getByLabel("Value");
  const dialog = () => lab.page.getByRole("dialog");
  const save = async (): Promise<void> => {
    await lab.button("Save").click();
    await lab.button("Discard").waitFor({ state: "detached" });
  };
  const untilVersion = (version: number) => lab.page.locator(`dt:text-is("Version") + dd:text-is("${version}")`).waitFor();
  const ttlOf = async (key: string) => (await lab.v3("lease/timetolive", { ID: (await lab.stored(key)).lease }))["grantedTTL"];

  test("a save keeps the content type and the lease", async () => {
    await lab.put("typed?ttl=1h", '{"a":1}', "application/json");
    const { lease } = await lab.stored("typed");
    await lab.open("keys/key/typed");
    await field().fill('{"a":2}');
    await save();
    expect(await lab.stored("typed")).toEqual({ base64: btoa('{"a":2}'), type: "application/json", lease });
  });

  test("a restored version gets its content type back, also if the text is the same", async () => {
    await lab.put("retyped", "1", "application/json");
    await lab.put("retyped", "1", "text/csv");
    await lab.open("keys/key/retyped");
    await lab.button("Show earlier versions").click();
    await lab.button("Restore").click();
    await lab.page.getByText("Saving sets the content type to application/json.").waitFor();
    await save();
    expect(await lab.stored("retyped")).toMatchObject({ type: "application/json" });
  });

  test("a binary key stays binary, also while its bytes are valid UTF-8", async () => {
    await lab.put("binary", Uint8Array.of(0, 254, 255));
    await lab.open("keys/key/binary");
    for (const [at, base64] of ["AAECAw==", "//4AAQ==", btoa("hello"), "AAECAw=="].entries()) {
      await field().fill(base64);
      await save();
      await untilVersion(at + 2);
      expect(await lab.stored("binary")).toMatchObject({ base64 });
    }
    await lab.page.reload();
    expect(await field().inputValue()).toBe("AAECAw==");
  });

  test("a switch between text and base64 keeps the bytes, and invalid base64 is refused", async () => {
    await lab.put("switched", "a\r\nb");
    await lab.open("keys/key/switched");
    const binary = lab.page.getByRole("checkbox", { name: "Binary" });
    await field().fill("a\nc");
    await binary.check();
    expect(await field().inputValue()).toBe(btoa("a\r\nc"));
    await field().fill("//4AAQ==");
    await binary.click();
    await lab.page.getByText("so it stays binary").waitFor();
    expect(await binary.isChecked()).toBe(true);
    await field().fill("not base64!");
    await lab.button("Save").click();
    await lab.page
      .getByRole("alert")
      .getByText(/^Value: must be standard base64/)
      .waitFor();
    await field().fill(btoa("a\r\nd"));
    await binary.uncheck();
    await save();
    expect(await lab.stored("switched")).toMatchObject({ base64: btoa("a\r\nd") });
  });

  test("a new key can be binary, and have a time to live", async () => {
    await lab.open("keys/tree/");
    await lab.button("New key").click();
    await lab.page.getByLabel("Name").fill("fresh");
    await lab.button("Continue").click();
    await lab.page.getByRole("checkbox", { name: "Binary" }).check();
    await field().fill("//4A\nAQ==\n");
    await lab.page.getByLabel("Time to live").fill("1h");
    await save();
    expect([(await lab.stored("fresh")).base64, await ttlOf("fresh")]).toEqual(["//4AAQ==", "3600"]);
  });

  test("restoring a key that had a time to live asks for one", async () => {
    await lab.put("brief?ttl=1h", "here");
    await lab.remove("brief");
    await lab.open("keys/key/brief");
    await lab.button("Restore").click();
    const warning = lab.page.getByText("Enter a time to live, or the key will never expire.");
    await warning.waitFor();
    await lab.page.getByLabel("Time to live").fill("2h");
    await warning.waitFor({ state: "detached" });
    await save();
    expect([(await lab.stored("brief")).base64, await ttlOf("brief")]).toEqual([btoa("here"), "7200"]);
  });

  test("formatting YAML keeps each number as it is written", async () => {
    const numbers = "id: 12345678901234567890\nrate: 0.12345678901234567890\nmode: 0644\nphone: +4930\n";
    await lab.put("yaml", `list: [a,   b]\n${numbers}`);
    await lab.open("keys/key/yaml");
    await lab.button("Format").click();
    await save();
    expect(atob((await lab.stored("yaml")).base64)).toBe(`list: [ a, b ]\n${numbers}`);
  });

  test("bringing a folder back lists the deletions first, and all other keys in pages", async () => {
    const before = await lab.putMany("store/k", 100);
    await lab.remove("store/?prefix");
    await lab.put("store/new", "precious");
    await lab.open(`past/changes/store%2F?at=${before}`);
    await lab.button("Bring this folder back …").click();
    await dialog().getByLabel("Keep the keys").uncheck();
    await dialog().getByText("This deletes 1 key").waitFor();
    const first = dialog().getByRole("listitem").first();
    expect(await first.textContent()).toMatch(/^delete store\/new/);
    await first.locator("summary").click();
    await first.locator(".diff del").getByText("precious").waitFor();
    await lab.button("Next", dialog()).click();
    await dialog().getByText("store/k0099").waitFor();
  });

  test("bringing a folder back stops if a key has appeared since, and shows it", async () => {
    const before = await lab.put("race/a", "old");
    await lab.put("race/a", "new");
    await lab.open(`past/changes/race%2F?at=${before}`);
    await lab.button("Bring this folder back …").click();
    await dialog().getByLabel("Keep the keys").uncheck();
    await dialog().getByText("all at once").waitFor();
    await lab.put("race/b", "late");
    await lab.button("Bring back", dialog()).click();
    await dialog().getByRole("alert").getByText("Nothing was changed, because race/b has changed").waitFor();
    await dialog().getByText("delete race/b changed in the meantime").waitFor();
    expect(await lab.stored("race/a")).toMatchObject({ base64: btoa("new") });
    await lab.button("Bring back", dialog()).click();
    await lab.page.getByText("Brought back 1 key. Deleted 1 key.").waitFor();
    expect(await lab.stored("race/a")).toMatchObject({ base64: btoa("old") });
  });

  test("bringing a folder back follows the filter", async () => {
    const before = await lab.putMany("some/k", 2);
    await lab.remove("some/?prefix");
    await lab.open(`past/changes/some%2F?at=${before}`);
    await lab.page.getByLabel("Part of a name").fill("k0001");
    await lab.button("Bring these back …").click();
    await lab.button("Bring back", dialog()).click();
    await lab.page.getByText("Brought back 1 key.", { exact: true }).waitFor();
  });

  test("bringing large values back says how many transactions that takes", async () => {
    const putAll = async (letter: string) => Promise.all(["a", "b", "c"].map((name) => lab.put(`large/${name}`, letter.repeat(1_000_000))));
    const before = Math.max(...(await putAll("x")));
    const changed = Math.max(...(await putAll("y")));
    await lab.open(`past/changes/large%2F?at=${before}`);
    await lab.button("Bring this folder back …").click();
    await dialog().getByText("in 3 transactions").waitFor();
    expect(await dialog().textContent()).not.toContain("at once");
    await lab.button("Bring back", dialog()).click();
    await lab.page.getByText("Brought back 3 keys.").waitFor();
    expect(await lab.put("after-large", "")).toBe(changed + 3 + 1);
  });

  test("revoking a lease lists all its keys, and those that were attached since", async () => {
    const { ID } = (await lab.v3("lease/grant", { TTL: "600" })) as { ID: string };
    for (let n = 10; n < 21; n++) await lab.put(`held/${n}?lease=${ID}`, "");
    await lab.open(`leases/${BigInt(ID).toString(16)}`);
    await lab.button("Revoke …").click();
    await dialog().getByText("This deletes 11 keys").waitFor();
    await lab.put(`held/late?lease=${ID}`, "");
    await lab.button("Revoke", dialog()).click();
    await dialog().getByText("held/late new").waitFor();
    await lab.button("Next", dialog()).click();
    await dialog().getByText("11 to 12 of 12 keys").waitFor();
    expect(await lab.stored("held/late")).toMatchObject({ lease: ID });
  });
});
