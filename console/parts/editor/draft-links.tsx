/** Links to unsaved changes, shown next to every page. */
import { Link } from "../../router.tsx";
import { unsaved } from "./drafts.ts";
import { Icon } from "../icon.tsx";
import { Name } from "../name.tsx";

export function DraftLinks() {
  if (unsaved.value.length === 0) return null;
  return (
    <nav class="drafts" aria-label="Unsaved changes">
      <span aria-hidden="true">Unsaved changes</span>
      {unsaved.value.map(([path, { title }]) => (
        <Link key={path} to={path}>
          <Icon name="draft" />
          <Name text={title} />
        </Link>
      ))}
    </nav>
  );
}
