/** Copies texts to the clipboard. */
import { toast } from "./toasts.tsx";

/** @param done confirmation message. On plain HTTP, browsers have no clipboard, so the text is shown instead */
export async function copyText(text: string, done: string): Promise<void> {
  try {
    await navigator.clipboard.writeText(text);
    toast("done", done);
  } catch {
    toast("done", text);
  }
}

/** Copies a shell command, and names the variable that it needs. */
export function copyCommand(command: string): Promise<void> {
  return copyText(command, `Command copied.${command.includes("$TOKEN") ? " It reads your token from the variable TOKEN." : ""}`);
}
