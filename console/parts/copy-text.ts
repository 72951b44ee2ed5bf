/** Copies texts to the clipboard. */
import { toast } from "./toasts.tsx";

/**
 * On plain HTTP, browsers have no clipboard, so the text is selected or shown instead.
 * @param done confirmation message
 * @param element shows the text
 */
export async function copyText(text: string, done: string, element?: Element | null): Promise<void> {
  try {
    await navigator.clipboard.writeText(text);
    toast("done", done);
  } catch {
    if (element) getSelection()?.selectAllChildren(element);
    toast("done", element ? "The clipboard is not available. The text is selected, so copy it with the keyboard or the menu." : text);
  }
}

/** Copies a shell command, and names the variable that it needs. */
export function copyCommand(command: string): Promise<void> {
  return copyText(command, `Command copied.${command.includes("$TOKEN") ? " It reads your token from the variable TOKEN." : ""}`);
}
