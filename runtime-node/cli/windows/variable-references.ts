/** Finds arguments that cmd.exe would not keep as text. It expands `%NAME:a=b%` before it reads the carets that escape everything else. */
import type { Environment } from "./installed.ts";

/** Variables that cmd.exe computes or sets itself. */
const BUILT_IN = /^(CD|DATE|TIME|RANDOM|ERRORLEVEL|CMDEXTVERSION|CMDCMDLINE|HIGHESTNUMANODENUMBER|PROMPT|COMSPEC|PATHEXT|__\w+__|=\w+)$/;

/** The first variable that the arguments refer to. Other percent signs, as in an encoded URL, are left alone by cmd.exe. */
export function referencedVariable(args: readonly string[], env: Environment): string | undefined {
  const defined = new Set(Object.keys(env).map((name) => name.toUpperCase()));
  // A reference can span several arguments.
  const names = [...args.join(" ").matchAll(/%([^%:]+)(?=%|:.*%)/gs)].map(([, name]) => name!);
  return names.find((name) => defined.has(name.toUpperCase()) || BUILT_IN.test(name.toUpperCase()));
}
