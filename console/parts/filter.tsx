/** A field that filters the page's content. `/` focuses it. */
import type { ComponentChildren } from "preact";

interface FilterProps {
  readonly label: string;
  readonly value: string;
  readonly onInput: (value: string) => void;
  /** Further filters. */
  readonly children?: ComponentChildren;
}

export function Filter({ label, value, onInput, children }: FilterProps) {
  return (
    <div class="bar" role="search">
      <input type="search" aria-label={label} placeholder={label} value={value} onInput={(event) => onInput(event.currentTarget.value)} />
      {children}
    </div>
  );
}

interface FilterButtonProps extends Pick<FilterProps, "value" | "onInput"> {
  /** What the button writes into the field. */
  readonly text: string;
  /** Number of items that it finds. Without any, there is no button. */
  readonly count: number;
  readonly tone: string;
}

/** Sets the filter to a text, and clears it when it is pressed again. */
export function FilterButton({ text, count, tone, value, onInput }: FilterButtonProps) {
  if (count === 0) return null;
  return (
    <button aria-pressed={value === text} onClick={() => onInput(value === text ? "" : text)}>
      <span class={`tag ${tone}`}>{count}</span> {text}
    </button>
  );
}
