/** Preserves the focus when a button is replaced by a form, or the reverse. */
import type { RefObject } from "preact";
import { useLayoutEffect, useRef } from "preact/hooks";

/**
 * @param isOpen whether the form is shown
 * @returns a ref for the container of the button or form, which must be focusable (`tabIndex`)
 */
export function usePreservedFocus<T extends HTMLElement>(isOpen: boolean): RefObject<T> {
  const box = useRef<T>(null);
  const before = useRef(isOpen);
  useLayoutEffect(() => {
    if (before.current === isOpen) return;
    before.current = isOpen;
    // The focus falls back to the body when its element is removed.
    if (document.activeElement !== document.body) return;
    const field = isOpen ? box.current?.querySelector<HTMLElement>("input, textarea") : undefined;
    (field ?? box.current)?.focus();
  }, [isOpen]);
  return box;
}
