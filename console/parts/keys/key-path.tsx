/** Breadcrumbs: links to the parent folders of a key or folder. */
import type { Bytes } from "../../../core/bytes/bytes.ts";
import { keySegment, shown } from "../../key-value.ts";
import { Link } from "../../router.tsx";
import { Name } from "../name.tsx";

interface KeyPathProps {
  /** A folder or a key. The last segment of a key is not a link. */
  readonly name: Bytes;
  /** View in which the links open. */
  readonly form?: "tree" | "list" | "live";
  /** Path of the page that a link to a folder opens. Default: in the view. */
  readonly pathFor?: (folder: Bytes) => string;
}

export function KeyPath({ name, form = "tree", pathFor = (folder) => `keys/${form}/${keySegment(folder)}` }: KeyPathProps) {
  const parts = name.split(/(?<=\/)/).filter((part) => part !== "");
  return (
    <nav class="path mono" aria-label="Parent folders">
      <Link to={pathFor("" as Bytes)}>all keys</Link>
      {parts.map((part, at) => {
        const whole = parts.slice(0, at + 1).join("") as Bytes;
        return part.endsWith("/") ? (
          <Link key={at} to={pathFor(whole)}>
            <Name text={shown(part as Bytes)} />
          </Link>
        ) : (
          <strong key={at}>
            <Name text={shown(part as Bytes)} />
          </strong>
        );
      })}
    </nav>
  );
}
