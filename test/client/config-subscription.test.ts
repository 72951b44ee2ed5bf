import { expect, test, vi } from "vitest";
import { V1Cluster } from "../helpers/v1-cluster.ts";
import { json } from "../../client/keys/values.ts";

test("a subscription does not decode unchanged numbers again, and leaves earlier updates as they were", () =>
  V1Cluster.run(async (cluster) => {
    const codec = { ...json() };
    const config = cluster.client().config("app", codec);
    for (const key of ["a", "b", "c"]) await config.set(key, 1);
    const updates = config.subscribe();
    const first = (await updates.next()).value!;
    const decode = vi.spyOn(codec, "decode");
    await cluster.request("PATCH", "/v1/config/app", { set: { a: 2 }, delete: ["b"] })(0);
    const second = (await updates.next()).value!;
    await updates.return();
    const shown = [first, second].map(({ entries }) => [...entries].map(([key, { value }]) => `${key}=${String(value)}`).join());
    expect(shown).toEqual(["a=1,b=1,c=1", "a=2,c=1"]);
    expect(decode).toHaveBeenCalledOnce();
  }));

test("a subscriber that modifies a value does not change later updates", () =>
  V1Cluster.run(async (cluster) => {
    const config = cluster.client().config("app", json<string[]>());
    await config.set("hosts", ["a", "b"]);
    const updates = config.subscribe();
    (await updates.next()).value!.entries.get("hosts")!.value.shift();
    await config.set("other", []);
    expect((await updates.next()).value!.entries.get("hosts")!.value).toEqual(["a", "b"]);
    await updates.return();
  }));
