import { expect, test } from "vitest";
import { ChainDepth } from "./chain-depth.ts";

/** Sends up to 40 requests, one after the other. @returns how many were allowed */
async function sendAll(chain: ChainDepth, receiver: () => void): Promise<number> {
  let sent = 0;
  for (; sent < 40 && !chain.isAtLimit; sent++) await chain.track(async () => receiver());
  return sent;
}

test("an alarm allows four rounds of receivers that call the store, and does not limit others", async () => {
  const chain = new ChainDepth();
  expect(await sendAll(chain, () => {})).toBe(40);
  for (let alarm = 0; alarm < 2; alarm++) {
    chain.restart();
    expect(await sendAll(chain, () => chain.received())).toBe(4);
  }
});

test("a receiver that outlasts its alarm continues its chain", async () => {
  const chain = new ChainDepth();
  for (let round = 0; round < 3; round++) await chain.track(async () => chain.received());
  await chain.track(async () => {
    chain.restart();
    expect(chain.isAtLimit).toBe(false);
    chain.received();
    expect(chain.isAtLimit).toBe(true);
  });
});
