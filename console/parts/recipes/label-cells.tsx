/** The cells under the columns `LABEL_TITLES`. */
import { LABELS, type Labels } from "../../../core/recipes/registry/instance-labels.ts";
import { Name } from "../name.tsx";

export function LabelCells({ of }: { readonly of: Labels }) {
  return (
    <>
      {LABELS.map((label) => (
        <td key={label}>
          <Name text={of[label] ?? ""} />
        </td>
      ))}
    </>
  );
}
