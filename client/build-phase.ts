/** Some frameworks import every route while they build an application, usually without the variables of its deployment. */

interface Globals {
  readonly process?: { readonly env?: Readonly<Record<string, string | undefined>> };
  readonly Deno?: { readonly permissions?: { querySync?(permission: { name: "env" }): { readonly state: string } } };
}

/** Reads a variable of the process, unless Deno would ask for a permission. */
export function optionalVariable(name: string): string | undefined {
  const { process, Deno } = globalThis as Globals;
  return (Deno?.permissions?.querySync?.({ name: "env" }).state ?? "granted") === "granted" ? process?.env?.[name] : undefined;
}

/** Whether this code has been imported by the build of Next.js or SvelteKit. */
export function isBuilding(): boolean {
  return optionalVariable("NEXT_PHASE") === "phase-production-build" || optionalVariable("SVELTEKIT_FORK") !== undefined;
}
