/** What takes the space of each store that is nearly full, and how to free it. */
import { type StoreSpace, spaceSummary } from "../../../diagnosis/space.ts";
import { Commands } from "../commands.tsx";
import { Name } from "../name.tsx";
import { Table } from "../table.tsx";
import { size } from "../units.ts";

export function Space({ of = [] }: { readonly of: readonly StoreSpace[] | undefined }) {
  return (
    <>
      {of.map((space) => {
        const title = space.namespace === undefined ? "What takes the space" : `What takes the space of the namespace ${space.namespace}`;
        return (
          <section key={title} class="space" aria-label={title}>
            <h2>{title}</h2>
            <p class={space.state}>{spaceSummary(space)}</p>
            <Table label={`${title}: parts`} columns={["Part", { number: "Estimated size" }, "To free it"]}>
              {space.parts.map(({ what, bytes, advice }) => (
                <tr key={what}>
                  <td>
                    <Name text={what} />
                  </td>
                  <td class="number">{size(bytes)}</td>
                  <td class="long">
                    <Commands text={advice} />
                  </td>
                </tr>
              ))}
            </Table>
          </section>
        );
      })}
    </>
  );
}
