/** docs/getting-started/gateway.md in production. Runs as part of pack.test.ts; getting-started.ts runs the page locally. */
import { expect, test } from "vitest";
import { selfHosted, testUnderTraffic } from "./gateway-production.ts";
import { COMMANDS } from "./gateway-project.ts";

test("gateway.md needs at most ten commands after the installation", () => expect(COMMANDS.length).toBeLessThanOrEqual(10));

testUnderTraffic("a gateway on Deno and a store on Node", selfHosted);
