/** Keyboard shortcuts for all pages, and the dialog that lists them. */
import { PAGES } from "../pages.ts";
import { goTo } from "../router.tsx";
import { singleKeys } from "../state.ts";
import { Dialog } from "./dialog.tsx";
import { hasNamespaces } from "./namespaces/namespaces.ts";

const KEYS = {
  "Ctrl K": "go to a page, key, service …",
  "/": "search on this page",
  "Ctrl S": "save or publish",
  "?": "show this list",
};

const pagesHere = () => PAGES.filter(({ path }) => path !== "namespaces" || hasNamespaces.value);

export function Help({ onClose }: { readonly onClose: () => void }) {
  return (
    <Dialog title="Keyboard shortcuts" onClose={onClose}>
      <dl class="facts">
        {[...Object.entries(KEYS), ...pagesHere().map(({ shortcut, title }) => [`g ${shortcut}`, title] as const)].map(([keys, what]) => [
          <dt key={`${keys} keys`}>
            {keys.split(" ").map((key) => (
              <kbd key={key}>{key}</kbd>
            ))}
          </dt>,
          <dd key={keys}>{what}</dd>,
        ])}
      </dl>
      <label>
        <input
          type="checkbox"
          checked={singleKeys.value === "yes"}
          onChange={(event) => (singleKeys.value = event.currentTarget.checked ? "yes" : "no")}
        />{" "}
        Use the shortcuts without Ctrl
      </label>
    </Dialog>
  );
}

const TYPING = "input:not([type=checkbox]), textarea, select, [contenteditable=true], dialog[open]";

/** The target of an event within a shadow tree is the element that contains the tree. Its path begins with the element itself. */
function isTyping(event: KeyboardEvent): boolean {
  const [target] = event.composedPath();
  return target instanceof Element && target.closest(TYPING) !== null;
}

interface Shortcuts {
  readonly help: () => void;
  readonly goToAnything: () => void;
}

/** @returns a function that removes the shortcuts */
export function onShortcuts({ help, goToAnything }: Shortcuts): () => void {
  let before = "";
  const pressed = (event: KeyboardEvent): void => {
    const { key } = event;
    if ((event.ctrlKey || event.metaKey) && document.querySelector("dialog[open]") === null) {
      const editor = document.activeElement?.closest("[data-editor]");
      if (key === "k") goToAnything();
      else if (key === "s" && editor) editor.querySelector<HTMLElement>("button.primary:not(:disabled)")?.click();
      else return;
      event.preventDefault();
    }
    if (event.ctrlKey || event.metaKey || event.altKey || singleKeys.value !== "yes" || isTyping(event)) return;
    const page = before === "g" ? pagesHere().find(({ shortcut }) => shortcut === key) : undefined;
    before = key;
    if (page !== undefined) goTo(page.path);
    else if (key === "?") help();
    else if (key === "/") {
      event.preventDefault();
      const search = document.querySelector<HTMLInputElement>("main input[type=search]");
      if (search === null) goTo("keys/search/");
      else search.focus();
    }
  };
  addEventListener("keydown", pressed);
  return () => removeEventListener("keydown", pressed);
}
