/** Generates docs/reference/requests.md by counting the requests of each operation of the JavaScript client: `npm run docs:generate`. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { PROJECT_ROOT } from "../helpers/start-quorate.ts";
import { countRequests } from "./request-counts.ts";

export const REQUESTS_PAGE = join(PROJECT_ROOT, "docs", "reference", "requests.md");

/** What Upstash's documentation says about the same operations. */
const UPSTASH: Readonly<Record<string, string>> = {
  "q.kv.put(key, value)": "1",
  "q.kv.put(key, value, { ttl })": "1",
  "q.kv.get(key)": "1",
  "Promise.all([q.kv.get(a), …])": "[1](https://www.mintlify.com/upstash/redis-js/concepts/auto-pipeline)",
  "q.counter(name).add(n)": "1",
  "q.lock(name)": "[one for each attempt](https://github.com/upstash/lock#readme), 3 by default",
  "hold.renew()": "1",
  "hold.release()": "1",
  "q.limiter(name, rule).take(subject)": "1, paid as [2 to 5 commands](https://upstash.com/docs/redis/sdks/ratelimit-ts/costs)",
};

const HEAD = `# Requests per operation

<!-- Made by counting: \`npm run docs:generate\`; a test compares them. -->

In a serverless function, every request to the store adds latency and may count towards a platform limit. This table shows how many HTTP requests each operation of the [JavaScript client](../guides/javascript-client.md) sends. The last column shows the equivalent in \`@upstash/redis\`, \`@upstash/lock\` or \`@upstash/ratelimit\`, according to their documentation.
`;

/** The whole page. */
export async function requestsPage(): Promise<string> {
  const counted = new Map((await countRequests()).map(({ code, requests }) => [code, requests]));
  const rows = [...counted].map(([code, requests]) => [`\`${code}\``, `${requests}`, UPSTASH[code] ?? ""]);
  const all = [["operation", "requests", "with Upstash"], ...rows];
  const widths = [0, 1, 2].map((at) => Math.max(...all.map((row) => row[at]!.length)));
  const lineOf = (row: readonly string[]): string => `| ${row.map((cell, at) => cell.padEnd(widths[at]!)).join(" | ")} |`;
  const rule = `| ${widths.map((width) => "-".repeat(width)).join(" | ")} |`;
  return `${HEAD}\n${[lineOf(all[0]!), rule, ...rows.map(lineOf)].join("\n")}\n`;
}

if (process.argv[1] === import.meta.filename) writeFileSync(REQUESTS_PAGE, await requestsPage());
