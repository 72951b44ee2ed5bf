/** Shows on every page which store the console is in. For administrators, it leads to the list of all. */
import { NAMESPACE } from "../../base.ts";
import { Link } from "../../router.tsx";
import { Icon } from "../icon.tsx";
import { DEFAULT_STORE, hasNamespaces } from "./namespaces.ts";

export function CurrentNamespace() {
  if (NAMESPACE === undefined && !hasNamespaces.value) return null;
  const name = <strong data-namespace>{NAMESPACE ?? DEFAULT_STORE}</strong>;
  return (
    <p class="namespace">
      <Icon name="namespaces" /> Namespace {hasNamespaces.value ? <Link to="namespaces">{name}</Link> : name}
    </p>
  );
}
