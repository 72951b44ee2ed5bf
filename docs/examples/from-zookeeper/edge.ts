/** Three things that a program did with znodes: `/members` lists children, `/enter` waits at a barrier, and `/next` returns a new number. */
import { Hono } from "hono";
import { fromContext } from "quorate-client/hono";

const app = new Hono();

// getChildren of ephemeral znodes
app.get("/members", async (c) => {
  const { members } = await fromContext(c).group("workers").view();
  return c.json(members.map(({ id }) => id));
});

// The barrier recipe: exists() with a watch until the znode is deleted
app.get("/enter", async (c) => {
  await fromContext(c).barrier("migration").wait({ wait: "20s", signal: c.req.raw.signal });
  return c.text("open\n");
});

// Curator's SharedCount
app.get("/next", async (c) => {
  const number = await fromContext(c).counter("orders").add();
  return c.json({ number: `${number}` });
});

export default app;
