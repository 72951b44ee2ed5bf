#!/usr/bin/env node
/**
 * The `quorate` command. It is plain JavaScript, so that an old version of Node can report what it lacks. In a clone it runs the TypeScript
 * sources, in the published package the bundle that scripts/pack-command.ts builds from them.
 */
const REQUIRED = "Node.js 22.18+ or 24.3+";

/** An import would evaluate every export of a module, some of which load others: a tenth of the time of a short command. */
const builtin = (name) => process.getBuiltinModule?.(name) ?? import(name);

const { existsSync } = await builtin("node:fs");
const inRepository = existsSync(new URL("main.ts", import.meta.url));
const [major, minor] = process.versions.node.split(".").map(Number);
const isBefore = (otherMajor, otherMinor) => major < otherMajor || (major === otherMajor && minor < otherMinor);
const isNode = process.versions.deno === undefined && process.versions.bun === undefined;
// Node 23 to 24.2 lacks features that 22.18 has. Deno and Bun report such versions, but have the features.
if (isBefore(22, 18) || (isNode && major > 22 && isBefore(24, 3))) {
  console.error(`quorate needs ${REQUIRED}, but this is ${process.versions.node} (${process.execPath}).`);
  console.error(
    inRepository
      ? "Use npx quorate, which runs on the version that npm ci has installed."
      : "Install a newer version from https://nodejs.org.",
  );
  process.exit(1);
}

const { useOneArena } = await import("./one-arena.js");
useOneArena();

const { enableCompileCache } = await builtin("node:module");
enableCompileCache?.(); // Deno lacks it, and caches compiled code by itself
const { main } = await import(inRepository ? "./main.ts" : "../dist/quorate/main.js");
await main(process.argv.slice(2));
