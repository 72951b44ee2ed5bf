import { expect, test } from "vitest";
import { matchesBcrypt } from "./bcrypt-thread.ts";

// Made by etcd 3.4.23 with --bcrypt-cost=4, for the password "geheim ü".
const HASH = "$2a$04$dgxAQm77k1/wNey0DG2CxePF07M1ROqemmuJpae4ad6s7iW6i7nHu";

test("a password is checked against an etcd hash without blocking the event loop", async () => {
  let ticks = 0;
  const counting = setInterval(() => ticks++, 1);
  expect(await Promise.all(["geheim ü", "geheim", ""].map((password) => matchesBcrypt(password, HASH)))).toEqual([true, false, false]);
  clearInterval(counting);
  expect(ticks).toBeGreaterThan(1);
});
