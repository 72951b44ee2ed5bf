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
