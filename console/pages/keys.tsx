/** Keys as folders, a list, live changes or search results, and the page of a single key. */
import type { Bytes } from "../../core/bytes/bytes.ts";
import { utf8Encode } from "../../core/bytes/utf8.ts";
import { keyAt, keySegment, decodeIfUtf8 } from "../key-value.ts";
import { KeyEditor } from "../parts/keys/key-editor.tsx";
import { KeyList } from "../parts/keys/key-list.tsx";
import { NewItem } from "../parts/keys/new-item.tsx";
import { onDemand } from "../parts/on-demand.tsx";
import { Tabs } from "../parts/tabs.tsx";

const FORMS = { tree: "Folders", list: "List", live: "Live", search: "Search" } as const;
type View = keyof typeof FORMS;

const KeySearch = onDemand(async () => (await import("../parts/keys/key-search.tsx")).KeySearch);
const LiveChanges = onDemand(async () => (await import("../parts/keys/live-changes.tsx")).LiveChanges);

/** Paths: `keys/tree/PREFIX`, `keys/list/PREFIX`, `keys/live/PREFIX`, `keys/search/TEXT`, `keys/key/KEY`. */
export function Keys({ rest }: { readonly rest: string }) {
  const slash = rest.indexOf("/");
  const [form, at] = slash < 0 ? [rest || "tree", ""] : [rest.slice(0, slash), rest.slice(slash + 1)];
  if (form === "key") return <KeyEditor key={at} name={keyAt(at)} />;
  const shown: View = Object.hasOwn(FORMS, form) ? (form as View) : "tree";
  const prefix = shown === "search" ? ("" as Bytes) : keyAt(at);
  return (
    <>
      <Tabs label="View" current={shown} tabs={FORMS} pathFor={(name) => `keys/${name}/${name === "search" ? "" : keySegment(prefix)}`}>
        <NewItem
          key={at}
          what="key"
          hint="Slashes separate folders."
          begin={decodeIfUtf8(prefix) ?? ""}
          pathFor={(name) => `keys/key/${keySegment(utf8Encode(name))}`}
        />
      </Tabs>
      {shown === "search" && <KeySearch key="search" rest={at} />}
      {shown === "live" && <LiveChanges key={at} rest={at} />}
      {(shown === "tree" || shown === "list") && <KeyList key={shown + at} prefix={prefix} isTree={shown === "tree"} />}
    </>
  );
}
