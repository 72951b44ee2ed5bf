/** Sessions and the access pages of the console, in a real browser, on a store with an app and a namespace that has its own users. */
import { parseEnv } from "node:util";
import type { Browser, Page } from "playwright-core";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { chromiumProgram, launchChromium } from "../../support/programs/chromium.ts";
import { StoreAt, quorate } from "../../support/members/namespace-lab.ts";
import { startQuorate } from "../../support/servers/start-quorate.ts";
import type { ServerProcess } from "../../support/servers/start-server.ts";
import { useContextPerTest } from "./test-context.ts";
import { button, follow, saveValue, signIn, signOut, writes } from "./visitor.ts";

describe.skipIf(chromiumProgram === undefined)("the console (skipped without chromium)", () => {
  let server: ServerProcess;
  let browser: Browser;
  let root: StoreAt;
  let page: Page;
  let shop: string;

  beforeAll(async () => {
    [server, browser] = await Promise.all([startQuorate({ flags: ["--namespaces", "*"] }), launchChromium()]);
    root = await new StoreAt(server.url).secure("pw");
    await root.put("secret", "stored value");
    await root.v3("auth/user/add", { name: "ann", password: "pw" });
    const { stdout } = await quorate("app", "create", "shop", "--endpoints", server.url, "--user", "root:pw");
    shop = parseEnv(stdout)["QUORATE_URL"]!;
  });
  afterAll(async () => {
    await browser?.close();
    await server?.stop();
  });
  useContextPerTest(
    () => browser,
    async (context) => (page = await context.newPage()),
  );

  const open = async (place: string, store = server.url, name = "root"): Promise<string> => {
    await page.goto(`${store}/console/${place}`);
    return signIn(page, name, "pw");
  };
  const dialog = () => page.getByRole("dialog");
  const appToken = () =>
    root.in("shop").json<{ token: string; id: string }>("POST", "/v1/tokens", { user: "app", allow: ["kv:*:read,write"], ttl: "1h" });
  const addTenant = async (): Promise<void> => {
    await root.in("billing").secure("tenant");
    onTestFinished(async () => void (await root.json("DELETE", "/admin/namespaces/billing")));
  };
  const addRole = async (name: string): Promise<void> => {
    await root.v3("auth/role/add", { name });
    onTestFinished(async () => void (await root.v3("auth/role/delete", { role: name })));
  };
  const APP = { key: btoa("app/"), range_end: btoa("app0") };
  /** The text of the page and of its fields. */
  const visible = (tab = page) =>
    tab.evaluate(
      () => document.title + document.body.innerText + [...document.querySelectorAll("textarea")].map(({ value }) => value).join(),
    );

  describe("signing out", () => {
    test("ends that session at the server, and no other", async () => {
      const other = await open("keys");
      page = await page.context().newPage();
      const own = await open("keys");
      expect(await writes(server.url, own)).toBe(true);
      await signOut(page);
      expect([await writes(server.url, own), await writes(shop, own), await writes(server.url, other)]).toEqual([false, false, true]);
    });

    test("is offered wherever the tab still has the session of a namespace", async () => {
      const inApp = await open("keys", shop);
      await page.goto(`${server.url}/console/keys`);
      await page.getByText("Still signed in to shop").waitFor();
      await signOut(page);
      await expect.poll(() => writes(shop, inApp)).toBe(false);
      expect(await visible()).not.toContain("Still signed in");
    });

    test("in an app ends an administrator's session, and in a namespace with its own users both sessions of the tab", async () => {
      const inApp = await open("keys", shop);
      await signOut(page);
      expect([await writes(shop, inApp), await writes(server.url, inApp)]).toEqual([false, false]);
      await addTenant();
      const billing = root.in("billing").url;
      const admin = await open("keys");
      await page.goto(`${billing}/console/keys`);
      const tenant = await signIn(page, "root", "tenant");
      expect([await writes(server.url, admin), await writes(billing, tenant)]).toEqual([true, true]);
      await signOut(page);
      expect([await writes(server.url, admin), await writes(billing, tenant)]).toEqual([false, false]);
    });

    test("leaves an app's token valid, and says so", async () => {
      const { token } = await appToken();
      await page.goto(`${shop}/console/keys`);
      await signIn(page, token);
      await button(page, "Sign out").click();
      await page.getByText("The token that you signed in with stays valid").waitFor();
      expect(await writes(shop, token)).toBe(true);
    });

    test("without a response says that the session is not known to have ended", async () => {
      const token = await open("keys");
      await page.route("**/v1/sessions/end", (route) => route.abort());
      await button(page, "Sign out").click();
      await page.getByText("the session is not known to have ended").waitFor();
      await page.unrouteAll();
      await button(page, "Try again").click();
      await page.getByText("Signed out.", { exact: true }).waitFor();
      expect(await writes(server.url, token)).toBe(false);
    });

    test("leaves no value, draft or notification, also in a duplicated tab", async () => {
      await open("keys/key/secret");
      const [copy] = await Promise.all([page.waitForEvent("popup"), page.evaluate(() => void window.open(location.href))]);
      await copy.getByLabel("Value").fill("a draft");
      await saveValue(page, "stored value 2");
      await signOut(page);
      await copy.getByText("Signed out.", { exact: true }).waitFor();
      for (const tab of [page, copy]) expect(await visible(tab)).not.toMatch(/secret|stored value|a draft|root/);
    });
  });

  test("a session that has ended elsewhere shows nothing, and only its own user gets the draft back", async () => {
    await root.v3("auth/user/add", { name: "bob", password: "pw" });
    await root.v3("auth/user/grant", { user: "bob", role: "root" });
    const endSession = async (): Promise<void> => {
      await root.v3("auth/user/changepw", { name: "bob", password: "pw" });
      await page.getByLabel("Value").waitFor({ state: "detached" });
      await page.getByText("Your session has expired.").waitFor();
      expect(await visible()).not.toMatch(/stored value|a draft/);
    };
    await open("keys/key/secret", server.url, "bob");
    await page.getByLabel("Value").fill("a draft");
    await endSession();
    await signIn(page, "bob", "pw");
    expect(await page.getByLabel("Value").inputValue()).toBe("a draft");
    await endSession();
    await signIn(page, "ann", "pw");
    await page.locator(".who").getByText("ann").waitFor();
    expect(await visible()).not.toMatch(/secret|stored value|a draft/);
  });

  test("the links that preload the pages stay valid when an address without a final slash changes", async () => {
    await page.goto(`${shop}/console`);
    await follow(page, "Keys");
    const urls = await page.locator("link[href*=part-]").evaluateAll((links) => links.map((link) => (link as HTMLLinkElement).href));
    expect(urls.length).toBeGreaterThan(0);
    expect(urls.filter((url) => !url.startsWith(`${shop}/console/assets/`))).toEqual([]);
  });

  test("a token that the store refuses does not sign in", async () => {
    await page.goto(`${server.url}/console/keys`);
    await button(page, "Sign in").first().click();
    await dialog().getByLabel("Or a token").fill("mistyped");
    await button(dialog(), "Sign in").click();
    await dialog().getByText("This store does not accept the token.").waitFor();
  });

  describe("access", () => {
    test("an app says whose logins it accepts, and offers nothing that it refuses", async () => {
      await open("access/users", shop);
      await page.locator("[data-logins]").getByRole("link", { name: "default store" }).waitFor();
      expect(await page.getByRole("button", { name: /Add user|Change password/ }).count()).toBe(0);
      expect(await page.locator("tr[data-user=root] button").allTextContents()).toEqual(["Grant role …"]);
      await page.getByRole("link", { name: "Roles" }).click();
      const owner = page.locator("tr[data-role-name=quorate-app-owner]");
      await owner.getByText("marks this namespace as an app").waitFor();
      expect(await owner.getByRole("button").count()).toBe(0);
      await page.setViewportSize({ width: 1280, height: 800 });
      const { y, height } = (await button(page, "Sign out").boundingBox())!;
      expect(y + height).toBeLessThan(800);
    });

    test("a new token covers the keys as typed, stays after a visit to another page, and is selected without a clipboard", async () => {
      await page.addInitScript(() => Object.defineProperty(navigator, "clipboard", { value: undefined }));
      await open("access/tokens", shop);
      await page.getByLabel("Name", { exact: true }).fill("50% a%2Fb/*");
      await button(page, "Create token").click();
      const token = (await page.locator("[data-token]").textContent())!;
      await follow(page, "Keys");
      await page.goBack();
      await button(page.getByRole("region", { name: "The new token" }), "Copy").click();
      await expect.poll(() => page.evaluate(() => String(getSelection()).trim())).toBe(token);
      expect((await new StoreAt(shop, token).fetch("GET", `/v1/kv/${encodeURIComponent("50% a%2Fb/x")}`)).status).toBe(404);
    });

    test("no role is preselected, and a role that has changed is not granted", async () => {
      await open("access/users");
      const ask = button(page.locator("tr[data-user=ann]"), "Grant role …");
      await ask.click();
      expect([await dialog().getByLabel("Role").inputValue(), await button(dialog(), "Grant").isDisabled()]).toEqual(["", true]);
      await dialog().getByLabel("Role").selectOption("root");
      await page.keyboard.press("Escape");
      await addRole("reader");
      await ask.click();
      expect(await dialog().getByLabel("Role").inputValue()).toBe("");
      await dialog().getByLabel("Role").selectOption("reader");
      await dialog().getByText("It allows: nothing yet.").waitFor();
      await root.v3("auth/role/grant", { name: "reader", perm: APP });
      await button(dialog(), "Grant").click();
      await dialog().getByText("have changed from “none” to “read app/…”").waitFor();
      expect((await root.v3("auth/user/get", { name: "ann" }))["roles"]).toBeUndefined();
    });

    test("granting read and then write gives both", async () => {
      await addRole("editor");
      await open("access/roles");
      const row = page.locator("tr[data-role-name=editor]");
      for (const [type, result] of Object.entries({ READ: "read app/…", WRITE: "read and write app/…" })) {
        await button(row, "Grant …").click();
        await dialog().getByLabel("Permission").selectOption(type);
        await dialog().getByLabel("Key").fill("app/");
        await button(dialog(), "Grant").click();
        await row.locator("li").getByText(result).waitFor();
      }
      expect((await root.v3("auth/role/get", { role: "editor" }))["perm"]).toEqual([{ ...APP, permType: "READWRITE" }]);
    });

    test("a permission that has changed since its dialog opened is not revoked", async () => {
      await addRole("editor");
      await root.v3("auth/role/grant", { name: "editor", perm: APP });
      await open("access/roles");
      await button(page, "Revoke read app/…").click();
      await root.v3("auth/role/grant", { name: "editor", perm: { ...APP, permType: "READWRITE" } });
      await button(dialog(), "Revoke").click();
      await dialog().getByText("have changed from “read app/…” to “read and write app/…”").waitFor();
    });

    test("a mistyped ID is an error, and the ID of an app's token revokes it", async () => {
      const { token, id } = await appToken();
      await open("access/tokens");
      await page.getByLabel("Token or ID").fill(id.slice(0, -1) + (id.endsWith("1") ? "2" : "1"));
      await button(page, "Revoke token").click();
      await page.getByRole("alert").getByText("no token has this ID").waitFor();
      await page.getByLabel("Token or ID").fill(id);
      await button(page, "Revoke token").click();
      await page.getByText("Revoked this ID in the default store and the namespace shop.").waitFor();
      expect(await writes(shop, token)).toBe(false);
    });

    test("revoking all tokens ends those of apps", async () => {
      const { token } = await appToken();
      await open("keys");
      await follow(page, "Access");
      await page.getByRole("link", { name: "Tokens" }).click();
      await button(page, "Revoke all tokens …").click();
      await dialog().getByText("the default store and the namespace shop").waitFor();
      await button(dialog(), "Revoke all").click();
      await page.getByText("Revoked all scoped tokens").waitFor();
      expect(await writes(shop, token)).toBe(false);
    });

    test("revoking all tokens names a namespace that refuses it", async () => {
      await addTenant();
      await open("access/tokens");
      await button(page, "Revoke all tokens …").click();
      await button(dialog(), "Revoke all").click();
      await dialog().waitFor({ state: "detached" });
      await page.getByText("Revoked everywhere except in billing.").waitFor();
      expect(await page.getByText("Revoked all").count()).toBe(0);
    });
  });
});
