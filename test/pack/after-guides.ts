/** The steps that the platform guides describe in prose: adding a job, Ctrl-C, and a deployment, which is made on this machine. */
import type { Block } from "../../docs/examples/session.ts";
import { readPage, step } from "./follow-page.ts";
import { NEXT_CACHING } from "./next-caching.ts";

function addJobAndStop(page: string, file: string, app: string): Block[] {
  const [, definition] = /^Add `(tick: .*?)`/m.exec(readPage(page))!;
  return [
    step(`sed -i.bak 's/defineJobs({/& ${definition}/' ${file}`, "…[quorate] jobs.tick done in …"),
    step(`stop_dev\ncurl -s ${app} || echo refused`, "refused…"),
    step("unset QUORATE_URL QUORATE_TOKEN QUORATE_SIGNING_SECRET"),
  ];
}

/** Needs the shell function `shop`, which runs the CLI in the app's namespace. */
function syncAndRun(routes: string, variablesFile: string): Block[] {
  return [
    step(`npx quorate app sync ${routes}/jobs --from ${variablesFile}`, "…+ schedule nightly…"),
    step(`curl -s ${routes}/signup -d '{"email":"bob@example.com"}'`, "customer 1"),
    step("until shop get mail --print-value-only | grep .; do sleep 0.2; done", "welcome, bob@example.com"),
  ];
}

/** Moves the store into the app's Worker, with the statements that the page gives. */
function useOwnStore(): Block[] {
  const [, sentence] = /In `index\.ts`, add (.*)/.exec(readPage("cloudflare-workers.md"))!;
  const statements = [...sentence!.matchAll(/`(.*?)`/g)].map(([, code]) => `${code};`);
  return [
    step('stop_server "$WORKER_PORT"\nstop_server "$STORE_PORT"'),
    step(`echo '${statements.join(" ")}' >> index.ts`),
    step(
      `sed -e 's|src/||' -e 's/"nodejs_compat"/&, "global_fetch_strictly_public"/' -e '/^.assets/,$d' store/wrangler.toml > wrangler.toml`,
    ),
    step(`printf 'PUSH_HOSTS=127.0.0.1\\nQUORATE_SIGNING_SECRET=${"s".repeat(24)}\\n' > .dev.vars`),
    // This store has no public API, so the app shows what the job has written.
    step(`sed -i.bak 's|new Hono()|&.get("/mail", async (c) => c.text((await fromContext(c).kv.get("mail"))?.value ?? ""))|' index.ts`),
    step("shop() { curl -s http://127.0.0.1:8787/mail; }\nnpx wrangler dev --port 8787"),
    ...syncAndRun("http://127.0.0.1:8787", ".dev.vars"),
  ];
}

/** By the name of the page. */
export const AFTER_GUIDE: Readonly<Record<string, readonly Block[]>> = {
  "gateway.md": [
    step("until curl -fs http://127.0.0.1:8000/orders; do sleep 0.2; done", "…orders from …"),
    step("until curl -fs http://127.0.0.1:8000/prices; do sleep 0.2; done", '…{"tea":3}…'),
    step("curl -fsS http://127.0.0.1:8000/", "…hello…"),
  ],
  "deno.md": addJobAndStop("deno.md", "main.ts", "http://127.0.0.1:8000"),
  "nextjs-vercel.md": [
    ...addJobAndStop("nextjs-vercel.md", "jobs.ts", "http://127.0.0.1:3000"),
    step("export QUORATE_ENDPOINTS=$MEMBERS\nquorate user add root:secret\nquorate auth enable"),
    step("quorate app create shop --out .env.local --user root:secret"),
    step('shop() { quorate "$@" --endpoints "${MEMBERS%%,*}/ns/shop" --user root:secret; }'),
    ...NEXT_CACHING,
    ...syncAndRun("http://127.0.0.1:3000/api", ".env.local"),
  ],
  "cloudflare-workers.md": [
    ...addJobAndStop("cloudflare-workers.md", "jobs.ts", "http://127.0.0.1:8787"),
    step("npx quorate init worker store\ncd store\nnpm install ~/quorate/quorate-0.1.0.tgz"),
    step("printf 'ADMIN_TOKEN=secret\\nPUSH_HOSTS=127.0.0.1\\n' > .dev.vars\nnpx wrangler dev --port 2379\ncd .."),
    step("quorate app create shop --out .dev.vars.preview --endpoints http://127.0.0.1:2379/store --token secret"),
    step('shop() { quorate "$@" --endpoints http://127.0.0.1:2379/store/ns/shop --token secret; }'),
    step("npx wrangler dev --env preview --port 8787"),
    ...syncAndRun("http://127.0.0.1:8787", ".dev.vars.preview"),
    ...useOwnStore(),
  ],
};
