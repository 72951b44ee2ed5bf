/** Users, roles and tokens in the console, and the console for users with few permissions. */
import { execFileSync, spawnSync } from "node:child_process";
import type { Locator } from "playwright-core";
import { describe, expect, test } from "vitest";
import { connect } from "../../../client/all.ts";
import type { ConsoleLab } from "./lab.ts";

const hasCurl = spawnSync("curl", ["--version"]).error === undefined;

export function accessSuite(lab: () => ConsoleLab): void {
  const authenticate = async (name: string, password: string): Promise<string> =>
    (await lab().v3("auth/authenticate", { name, password }))["token"] as string;

  const signIn = async (name: string, password: string): Promise<void> => {
    const dialog = lab().page.getByRole("dialog", { name: "Sign in" });
    await dialog.getByLabel("User", { exact: true }).fill(name);
    await dialog.getByLabel("Password", { exact: true }).fill(password);
    await lab().button("Sign in", dialog).click();
  };

  /** Turns authentication on, with the users root and ann. Ann may read only `app/`, so the other data must be hidden from her. */
  const protectStore = async (): Promise<void> => {
    const q = connect(lab().url);
    await q.queue("mail/out").put("two");
    await q.queue("private").put("one");
    const lock = await q.lock("private", { owner: "bob" });
    await lock.release();
    await lab().put("app/config", '{"a":1}');
    const failing = { address: "10.0.0.1", status: "critical", checked: { status: "critical", output: "timeout" } };
    await lab().put("/quorate/services/private/a", JSON.stringify(failing));
    await lab().v3("auth/role/add", { name: "reader" });
    await lab().v3("auth/role/grant", { name: "reader", perm: { permType: "READ", key: btoa("app/"), range_end: btoa("app0") } });
    await lab().addUser("ann", "second", "reader");
    await lab().addUser("root", "first", "root");
    await lab().enableAuth("first");
  };

  const openAs = async (name: string, password: string, place: string): Promise<void> => {
    await lab().open(place);
    await lab().button("Sign in").first().click();
    await signIn(name, password);
    await lab().page.getByRole("dialog").waitFor({ state: "detached" });
  };

  /** Runs the command that a "Copy as curl" button copies. @returns its output */
  const paste = async (of: Locator, password = ""): Promise<string> => {
    const command = (await lab().button("Copy as curl", of).first().getAttribute("title"))!;
    // curl would ask for the password.
    return execFileSync("sh", ["-c", `${command.replace("-u 'root'", "-u root:first")} -s --fail-with-body`], {
      env: { ...process.env, PASSWORD: password },
      encoding: "utf8",
    });
  };

  describe("access", () => {
    test("users and roles are added, and roles and permissions granted and revoked", async () => {
      const { page } = lab();
      const dialog = page.getByRole("dialog");
      await lab().open("access/roles");
      await lab().button("Add role").click();
      await dialog.getByLabel("Name").fill("reader");
      await page.keyboard.press("Enter");
      const role = page.locator("tr[data-role-name=reader]");
      await lab().button("Grant …", role).click();
      await dialog.getByLabel("Key").fill("app/");
      await lab().button("Grant", dialog).click();
      await role.getByText("read app/…").waitFor();
      await lab().button("Grant …", role).click();
      await dialog.getByLabel("Permission").selectOption("WRITE");
      await dialog.getByLabel("Applies to").selectOption("key");
      await dialog.getByLabel("Key").fill("secret");
      await lab().button("Grant", dialog).click();
      await lab().confirm(role.getByRole("button", { name: "Revoke write secret" }), "Revoke");
      await role.getByText("write secret").waitFor({ state: "detached" });
      await lab().button("Allow recipe …", role).click();
      await dialog.getByLabel("Name").fill("shop-*");
      await lab().button("Grant", dialog).click();
      await lab().confirm(role.getByRole("button", { name: "Revoke queues:shop-*:read" }), "Revoke");
      await role.getByText("queues:shop-*:read").waitFor({ state: "detached" });
      const { perm } = await lab().v3("auth/role/get", { role: "reader" });
      expect(perm).toEqual([{ key: btoa("app/"), range_end: btoa("app0") }]); // READ is zero, which is omitted

      await page.getByRole("link", { name: "Users" }).click();
      await page.getByText("Authentication is off").waitFor();
      for (const name of ["root", "ann"]) {
        await lab().button("Add user").click();
        await dialog.getByLabel("Name").fill(name);
        await dialog.getByLabel("Password").fill("first");
        await lab().button("Add", dialog).click();
        await dialog.waitFor({ state: "detached" });
        await page.locator(`tr[data-user=${name}]`).waitFor();
      }
      const ann = page.locator("tr[data-user=ann]");
      for (const [name, given] of Object.entries({ root: "root", ann: "reader" })) {
        await lab()
          .button("Grant role …", page.locator(`tr[data-user=${name}]`))
          .click();
        await dialog.getByLabel("Role").selectOption(given);
        await lab().button("Grant", dialog).click();
        await dialog.waitFor({ state: "detached" });
        await page.locator(`tr[data-user=${name}] li`).getByText(given).waitFor();
      }
      await lab().confirm(ann.getByRole("button", { name: "Revoke the role reader from ann" }), "Revoke role");
      await ann.getByText("none").waitFor();
      await lab().v3("auth/user/grant", { user: "ann", role: "reader" });
      await lab().button("Change password …", ann).click();
      await dialog.getByLabel("Password").fill("second");
      await lab().button("Change password", dialog).click();
      await page.getByText("Changed the password of ann.").waitFor();
      // The passwords that were typed into the page work.
      await lab().enableAuth("first");
      expect(await authenticate("ann", "second")).not.toBe("");
    });

    test("a user who is not signed in is asked to, and then sees the page", async () => {
      const { page } = lab();
      await protectStore();
      await lab().open("access/users");
      await lab().button("Sign in", page.getByRole("alert")).click();
      await signIn("root", "wrong");
      await page.getByRole("dialog").getByRole("alert").getByText("authentication failed").waitFor();
      await signIn("root", "first");
      await page.getByRole("dialog").waitFor({ state: "detached" });
      await page.locator("tr[data-user=ann]").waitFor();
      expect(await page.getByText("Authentication is off").count()).toBe(0);
      await lab().open("queues/mail%2Fout");
      await page.locator("tr[data-message=Next]").first().waitFor();
    });

    test.skipIf(!hasCurl)("a copied curl command works, for each API and with a password", async () => {
      const { page } = lab();
      await protectStore();
      const dialog = page.getByRole("dialog");
      await openAs("root", "first", "keys/key/curl's%2Fkey");
      await page.getByLabel("Value").fill('it\'s "$HOME" & 100%\n');
      await paste(page.locator(".action"));
      await page.locator("[data-revision]").waitFor();
      await lab().button("Discard").waitFor({ state: "detached" }); // the key has what was typed
      expect(JSON.parse(await paste(page.locator(".apart")))).toMatchObject({ results: [{ kvs: [{ value: 'it\'s "$HOME" & 100%\n' }] }] });
      await lab().button("Delete …").click();
      expect(JSON.parse(await paste(dialog))).toMatchObject({ succeeded: true });

      await lab().open("queues/mail%2Fout");
      expect(JSON.parse(await paste(page.locator("main")))).toMatchObject([{ body: "two" }]);

      await lab().open("access/users");
      await lab().button("Add user").click();
      await dialog.getByLabel("Name").fill("bob");
      await dialog.getByLabel("Password").fill("in the page");
      await paste(dialog, "in the shell");
      expect(await authenticate("bob", "in the shell")).not.toBe("");
      await page.keyboard.press("Escape");
      await lab().confirm(lab().button("Remove …", page.locator("tr[data-user=bob]")), "Remove");
      await page.locator("tr[data-user=bob]").waitFor({ state: "detached" });
    });

    test("a token has only the selected permissions, and is revoked with all others", async () => {
      const { page } = lab();
      await protectStore();
      await openAs("root", "first", "access/tokens");
      await page.getByLabel("Name").fill("app/*");
      await lab().button("Add another permission").click();
      await page.getByLabel("Resource", { exact: true }).selectOption("locks");
      await page.getByLabel("Name").fill("a/b");
      await page.getByLabel("acquire").check();
      await page.getByText("locks:a%2Fb:read,acquire").waitFor();
      await lab().button("Create token").click();
      const token = (await page.locator("[data-token]").getAttribute("data-token"))!;
      const ask = async (method: string, path: string) =>
        (await fetch(`${lab().url}/v1/${path}`, { method, headers: { authorization: `Bearer ${token}` } })).status;
      expect(await ask("GET", "kv/app%2Fconfig")).toBe(200);
      expect(await ask("PUT", "kv/app%2Fconfig")).toBe(403);
      expect(await ask("GET", "kv/other")).toBe(403);
      expect(await ask("POST", "locks/a%2Fb")).toBe(201);
      await lab().confirm(lab().button("Revoke all tokens …"), "Revoke all");
      await page.getByText("Revoked all scoped tokens of the default store.", { exact: true }).waitFor();
      expect(await ask("GET", "kv/app%2Fconfig")).toBe(401);
    });

    test("a user with few permissions is shown the readable keys, and an error for everything else", async () => {
      const { page } = lab();
      await protectStore();
      // Nothing that root was offered may remain after the change of user.
      await openAs("root", "first", "access/tokens");
      await lab().button("Sign out").click();
      await lab().button("Sign in").first().click();
      await signIn("ann", "second");
      await page.getByRole("dialog").waitFor({ state: "detached" });
      // Pages that she may not use are not offered.
      const offered = page.getByRole("navigation", { name: "Pages" });
      for (const name of ["Backups", "Configuration", "Services", "Locks", "Queues", "Schedules"]) {
        await offered.getByRole("link", { name, exact: true }).waitFor({ state: "detached" });
      }
      await offered.getByRole("link", { name: "Timeline" }).click();
      await page.getByRole("listitem").getByText("leads in term").first().waitFor();
      expect(await page.getByRole("listitem").filter({ hasText: "held by" }).count()).toBe(0);
      await lab().open("keys/tree/");
      await page.getByText("Keys that you may not read are left out.").waitFor();
      await page.getByRole("link", { name: "app/", exact: true }).click();
      await page.locator('tr[data-key="app/config"]').getByRole("link").click();
      await page.getByLabel("Value").fill("no");
      await lab().button("Save").click();
      await page.getByRole("alert").getByText("ann does not have permission to do this.").waitFor();
      await lab().confirm(lab().button("Sign out"), "Sign out"); // because of unsaved changes
      await page.getByText("Authentication is on. Sign in to continue.").first().waitFor();
      expect(await page.locator("main textarea").count()).toBe(0);
    });

    test("a user who may read a single queue is offered the page of queues, and sees that one", async () => {
      const { page } = lab();
      await protectStore();
      const key = "/quorate/queues/mail%2Fout/";
      await lab().v3("auth/role/add", { name: "mailer" });
      await lab().v3("auth/role/grant", {
        name: "mailer",
        perm: { permType: "READ", key: btoa(key), range_end: btoa(key.replace(/.$/, "0")) },
      });
      await lab().addUser("joe", "third", "mailer");
      await openAs("joe", "third", "keys/tree/");
      const offered = page.getByRole("navigation", { name: "Pages" });
      await offered.getByRole("link", { name: "Locks", exact: true }).waitFor({ state: "detached" });
      await offered.getByRole("link", { name: "Queues", exact: true }).click();
      await page.locator("tr[data-queue]").first().waitFor();
      expect(await page.locator("tr[data-queue]").evaluateAll((rows) => rows.map((row) => row.getAttribute("data-queue")))).toEqual([
        "mail/out",
      ]);
      await page.getByRole("link", { name: "mail/out" }).click();
      await page.getByRole("heading", { name: "Next messages" }).waitFor();
    });

    test("the pages for incidents and earlier states show such a user only what they may read", async () => {
      const { page } = lab();
      await protectStore();
      await lab().put("app/config", '{"a":2}');
      await openAs("ann", "second", "incident");
      await page.locator("tr[data-member]").first().waitFor();
      await page.getByText("No health check fails").waitFor(); // those of others do
      await lab().open("past/changes?at=1s");
      await page.getByText("ann does not have permission to do this.").waitFor();
      await page.getByRole("link", { name: "app/", exact: true }).click();
      await page.locator('tr[data-changed="app/config"]').or(page.getByText("Nothing differs.")).waitFor();
      for (const key of ["app/lost", "other/lost"]) {
        await lab().put(key, "1");
        await lab().v3("kv/deleterange", { key: btoa(key) });
      }
      await lab().open("past/deleted/LOST");
      await page.locator('tr[data-deleted="app/lost"]').waitFor();
      expect(await page.locator("tr[data-deleted]").count()).toBe(1);
    });

    test("an expired session is reported, also on a page that only waits for changes", async () => {
      const { page } = lab();
      await protectStore();
      await lab().open("members");
      await page.evaluate(() => sessionStorage.setItem("quorate.token", "expired.1"));
      for (const place of ["overview", "locks", "keys/live/unchanged"]) {
        await lab().open(place);
        await page.getByRole("alert").getByText("Your session has expired. Sign in again.").first().waitFor();
      }
      await lab().button("Sign in", page.getByRole("alert")).click();
      await signIn("root", "first");
      await page.getByText("Waiting for the next change …").waitFor();
      expect(await page.getByRole("alert").count()).toBe(0);
    });
  });
}
