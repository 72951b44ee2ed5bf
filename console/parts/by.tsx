/** The author of a change. */
import type { By as Author } from "./history/past.ts";
import { Name } from "./name.tsx";

export function By({ of }: { readonly of: Author | undefined }) {
  if (of === undefined) return <span title="The store itself, for example because a lease has expired">unknown</span>;
  const { user, token, address, requestId } = of;
  // Without authentication, the address is shown instead of the user.
  const from = user === undefined ? undefined : address && `from ${address}`;
  const more = [token && `token ${token}`, from, requestId && `request ${requestId}`].filter(Boolean).join(", ");
  return (
    <>
      <Name text={user ?? address ?? "somebody"} />
      {more !== "" && (
        <small>
          <Name text={more} />
        </small>
      )}
    </>
  );
}
