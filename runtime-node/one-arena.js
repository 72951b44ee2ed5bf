/**
 * glibc gives each thread its own malloc arena, and returns little of the memory freed there. V8 compiles in several threads, so a member
 * would retain up to 20 MB after its first load.
 *
 * Arenas can only be limited through the environment at launch, so the process re-executes itself. That takes 20 ms if nothing is loaded
 * yet. Like quorate.js, this is plain JavaScript.
 */

/**
 * Re-executes `quorate serve` with a single arena. Returns if that is impossible or already done.
 * @returns {void}
 */
export function useOneArena() {
  // Bun would close the files that a shell has opened for `<(command)`, and Deno needs its own flags again.
  if (process.versions.bun !== undefined || process.versions.deno !== undefined) return;
  const [program, ...args] = process.argv;
  const command = args.slice(1).find((arg) => !arg.startsWith("-"));
  // With `send`, the parent process has a channel to this one, which would be closed.
  if (command !== "serve" || process.platform !== "linux" || process.env.MALLOC_ARENA_MAX !== undefined || process.send) return;
  try {
    process.execve?.(process.execPath, [program, ...process.execArgv, ...args], { ...process.env, MALLOC_ARENA_MAX: "1" });
  } catch {
    // Node refuses it in a worker thread, and if the process may not start others.
  }
}
