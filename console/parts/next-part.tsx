/** The buttons of a list that the store returns in parts, by name. The query `after` selects a part. */
import { currentRoute, goTo, goToPartBefore } from "../router.tsx";

/** The name after which the current part begins; empty for the first part. */
export const partAfter = (): string => currentRoute().query.get("after") ?? "";

/** @param props.last the last name of this part; undefined if none follows */
export function NextPart({ page, last }: { readonly page: string; readonly last: string | undefined }) {
  const isFirst = partAfter() === "";
  if (isFirst && last === undefined) return null;
  return (
    <div class="bar">
      <button disabled={isFirst} onClick={() => goToPartBefore(page)}>
        Previous
      </button>
      <button disabled={last === undefined} onClick={() => goTo(`${page}?after=${encodeURIComponent(last!)}`, { isNextPart: true })}>
        Next
      </button>
    </div>
  );
}
