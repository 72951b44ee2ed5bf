/** Points from an empty page of the default store to the same page of the namespaces, where apps keep their data. */
import { NAMESPACE } from "../../base.ts";
import { Link, currentPath } from "../../router.tsx";
import { usePoll } from "../poll.ts";
import { DEFAULT_STORE, firstNamespaces, hasNamespaces } from "./namespaces.ts";
import { StoreLink } from "./store-link.tsx";

/** Namespaces that are named. */
const NAMES_MAX = 5;

/** Shows nothing in a namespace, or to a user who may not list them. */
export function OtherStores() {
  return NAMESPACE === undefined && hasNamespaces.value ? <NamespaceLinks /> : null;
}

function NamespaceLinks() {
  const { value: page } = usePoll((signal) => firstNamespaces(NAMES_MAX, signal), Infinity);
  const names = page?.namespaces.map(({ name }) => name).filter((name) => name !== DEFAULT_STORE) ?? [];
  if (names.length === 0) return null;
  return (
    <p class="nothing" data-other-stores>
      This is the default store. An app keeps its data in its namespace:{" "}
      {names.map((name, at) => (
        <span key={name}>
          {at > 0 && ", "}
          <StoreLink name={name} to={currentPath()}>
            {name}
          </StoreLink>
        </span>
      ))}
      {page?.more === true && (
        <>
          , <Link to="namespaces">and more</Link>
        </>
      )}
    </p>
  );
}
