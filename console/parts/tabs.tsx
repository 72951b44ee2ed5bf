/** Tabs, each with its own URL, and actions beside them. */
import type { ComponentChildren } from "preact";
import { Link } from "../router.tsx";

interface TabsProps<T extends string> {
  readonly label: string;
  readonly current: T;
  readonly tabs: Readonly<Record<T, string>>;
  readonly pathFor: (name: T) => string;
  readonly children?: ComponentChildren;
}

export function Tabs<T extends string>({ label, current, tabs, pathFor, children }: TabsProps<T>) {
  return (
    <div class="tabs">
      <nav aria-label={label}>
        {(Object.keys(tabs) as T[]).map((name) => (
          <Link key={name} to={pathFor(name)} current={name === current}>
            {tabs[name]}
          </Link>
        ))}
      </nav>
      {children}
    </div>
  );
}
