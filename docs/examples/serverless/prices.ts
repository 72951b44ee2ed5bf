/** A service that runs all the time, on Node. It registers itself, and sends heartbeats. */
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { fromEnv } from "quorate-client/all";

const server = createServer((_, reply) => reply.end("3 €"));
server.listen(0, "127.0.0.1", async () => {
  const { address, port } = server.address() as AddressInfo;
  await fromEnv().services.register("prices", "one", { address, port });
});
