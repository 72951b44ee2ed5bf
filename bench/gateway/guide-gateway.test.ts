import { expect, test } from "vitest";
import { gatewaySource } from "./guide-gateway.ts";

test("the guide has an app that the benchmark can serve, and give a zone", () => {
  expect(gatewaySource(undefined)).toMatch(/export default app;\n$/);
  expect(gatewaySource("a")).toContain('zone: "a" })');
});
