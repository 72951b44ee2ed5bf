/** Points `fromEnv` at one test store at a time. */
import { type TestTarget, openTestEnv } from "../client/test-env.ts";
import { errBadField } from "../core/errors.ts";

/** Opened on import, so that the modules that a test imports next can call `fromEnv()` at their top, before there is a store. */
const env = openTestEnv();

const SIGNING_SECRET = "the signing secret of a test store";
const NO_STORE = "fromEnv() has no store, because its test has ended: call TestStore.start({ fromEnv: true }) in each test";

/** Between tests. Work that outlasts its test must not fall back to the variables, which may name a real store. */
const CLOSED: TestTarget = {
  connection: { url: "http://store.test", fetch: () => Promise.reject(errBadField("QUORATE_URL", NO_STORE)) },
  signingSecret: SIGNING_SECRET,
};

/**
 * Makes all clients of `fromEnv` use a connection.
 * @returns a function that ends this
 * @throws Error if they use another one, because concurrent tests would write to each other's stores
 */
export function redirectEnv(connection: TestTarget["connection"]): () => void {
  // Only a store has a platform. `CLOSED` may be that of another copy of this module, if the test runner has reloaded it.
  if (env.target?.connection.platform !== undefined)
    throw new Error("fromEnv() already uses another test store: dispose of that first, and do not run such tests concurrently");
  const target = (env.target = { connection, signingSecret: SIGNING_SECRET });
  return () => {
    if (env.target === target) env.target = CLOSED;
  };
}
