/** The pages of docs/getting-started that install the packages in an empty folder. test/pack/test-guides.ts runs their commands. */
export const FROM_EMPTY_FOLDER: readonly string[] = [
  "installation.md",
  "quick-start.md",
  "gateway.md",
  "deno.md",
  "aws-lambda.md",
  "cloudflare-workers.md",
  "nextjs-vercel.md",
];
