/** Simulates network latency with a local proxy that delays both directions. */
import { type AddressInfo, type Socket, connect, createServer } from "node:net";

export interface Distance {
  readonly url: string;
  close(): void;
}

/** @param roundTripMs for a request and its reply together */
export async function awayFrom(port: number, roundTripMs: number): Promise<Distance> {
  const sockets = new Set<Socket>();
  const passOn = (from: Socket, to: Socket): void => {
    sockets.add(from);
    const later = (act: () => void): void => void setTimeout(act, roundTripMs / 2);
    from.on("data", (chunk) => later(() => to.write(chunk)));
    from.on("end", () => later(() => to.end()));
    from.on("error", () => to.destroy());
    from.on("close", () => sockets.delete(from));
  };
  const server = createServer((client) => {
    const there = connect(port, "127.0.0.1");
    for (const socket of [client, there]) socket.setNoDelay(true);
    passOn(client, there);
    passOn(there, client);
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const close = (): void => {
    server.close();
    for (const socket of sockets) socket.destroy();
  };
  return { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`, close };
}
