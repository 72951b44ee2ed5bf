/** Repeats the production test of gateway.ts on Workers. */
import { onWorkers, testUnderTraffic } from "./gateway-production.ts";

testUnderTraffic("a gateway on Workers and a store on Durable Objects", onWorkers);
