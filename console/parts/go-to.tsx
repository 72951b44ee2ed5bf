/** Dialog that opens a page, a service, a queue, a configuration, or a key by its prefix. */
import { useEffect, useRef, useState } from "preact/hooks";
import { utf8Encode } from "../../core/bytes/utf8.ts";
import { bytesOf, nameSegment, keySegment, shown } from "../key-value.ts";
import { PAGES } from "../pages.ts";
import { goTo } from "../router.tsx";
import { Dialog } from "./dialog.tsx";
import { failureMessage } from "./failure.tsx";
import { Icon, type IconName } from "./icon.tsx";
import { isFolder, pageOf } from "./keys/key-page.ts";
import { Name } from "./name.tsx";
import { NAMES_MAX, namesAt } from "./recipes/names-of.ts";
import { isOffered } from "./offered.ts";
import { usePoll } from "./poll.ts";

const KEYS_SHOWN = 8;

interface Target {
  readonly icon: IconName;
  readonly text: string;
  readonly path: string;
  /** Whether it leads to names that were not searched, and so is offered for any text. */
  readonly isRest?: boolean;
}

const pages = PAGES.map(({ path, title }) => ({ icon: path, text: title, path }));

/** The kinds whose names have a page each, with their plurals. */
const KINDS = [
  ["services", "services"],
  ["queues", "queues"],
  ["config", "configurations"],
] as const;

async function namedNow(signal: AbortSignal): Promise<readonly Target[]> {
  const named = KINDS.map(async ([kind, plural]): Promise<Target[]> => {
    const { names, last } = await namesAt(kind, signal);
    const rest = { icon: kind, text: `Only the first ${NAMES_MAX} ${plural} were searched. Show all`, path: `${kind}/`, isRest: true };
    return [
      ...names.map((name) => ({ icon: kind, text: name, path: `${kind}/${nameSegment(name)}` })),
      ...(last === undefined ? [] : [rest]),
    ];
  });
  return (await Promise.all(named)).flat();
}

/** Folders and keys that begin with the text. */
async function keysFrom(text: string, signal: AbortSignal): Promise<readonly Target[]> {
  if (text === "") return [];
  const { rows } = await pageOf(utf8Encode(text), null, true, signal);
  return rows.slice(0, KEYS_SHOWN).map((row) => {
    const [icon, name, form] = isFolder(row) ? (["folder", row.folder, "tree"] as const) : (["key", bytesOf(row.kv.key), "key"] as const);
    return { icon, text: shown(name), path: `keys/${form}/${keySegment(name)}` };
  });
}

export function GoTo({ onClose }: { readonly onClose: () => void }) {
  const [text, setText] = useState("");
  const [at, setAt] = useState(0);
  const chosen = useRef<HTMLLIElement>(null);
  const named = usePoll(namedNow, Infinity);
  const keys = usePoll((signal) => keysFrom(text, signal), Infinity, text);
  const has = (target: Target): boolean => target.text.toLowerCase().includes(text.toLowerCase());
  const found: readonly Target[] = [
    ...pages.filter((target) => isOffered(target.icon) && has(target)),
    ...(text === "" ? [] : (named.value ?? []).filter((target) => !target.isRest && has(target))),
    ...(keys.last ?? []).filter((key) => key.text.startsWith(text)), // results for the previous text remain until the new ones arrive
    ...(text === "" ? [] : [{ icon: "search" as const, text: `Search all keys for “${text}”`, path: `keys/search/${nameSegment(text)}` }]),
    ...(text === "" ? [] : (named.value ?? []).filter((target) => target.isRest)),
  ];
  const now = Math.min(at, found.length - 1);
  useEffect(() => chosen.current?.scrollIntoView({ block: "nearest" }), [now]);
  const go = (target: Target | undefined): void => {
    if (target === undefined) return;
    onClose();
    goTo(target.path);
  };
  const error = keys.error ?? named.error;
  return (
    <Dialog title="Go to" onClose={onClose}>
      <input
        class="goto"
        role="combobox"
        autofocus
        aria-label="Page, name or key prefix"
        placeholder="Page, name or key prefix"
        aria-expanded={true}
        aria-controls="targets"
        aria-activedescendant={`target-${now}`}
        autocomplete="off"
        spellcheck={false}
        value={text}
        onInput={(event) => {
          setText(event.currentTarget.value);
          setAt(0);
        }}
        onKeyDown={(event) => {
          const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
          if (step !== undefined) setAt((now + step + found.length) % found.length);
          else if (event.key === "Enter") go(found[now]);
          else return;
          event.preventDefault();
        }}
      />
      <ul id="targets" role="listbox" aria-label="Results">
        {found.map((target, n) => (
          <li
            key={target.path}
            ref={n === now ? chosen : null}
            id={`target-${n}`}
            role="option"
            aria-selected={n === now}
            onClick={() => go(target)}
          >
            <Icon name={target.icon} />
            <Name text={target.text} />
          </li>
        ))}
      </ul>
      {error !== undefined && <small>{failureMessage(error)}</small>}
    </Dialog>
  );
}
