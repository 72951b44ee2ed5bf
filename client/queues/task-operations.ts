/** Sets the specification of a task, with one request. See core/recipes/queues/task.ts. */
import type { Bytes } from "../../core/bytes/bytes.ts";
import type { AsOf, RecipeContext } from "../../core/recipes/client-port.ts";
import { directTaskBy } from "../../core/recipes/queues/task.ts";
import { runOperation } from "../operations/operation.ts";
import { asBytes } from "../operations/as-bytes.ts";
import { putOnce } from "../operations/put-once.ts";
import { refuseOptions } from "../../core/recipes/unknown-options.ts";

/**
 * Sets the specification of a task for its workers.
 * @param ifRevision only if it was last changed at this revision; 0: only if it is not set
 * @throws QuorateError `conflict` if it has been changed
 */
export async function directTask(context: RecipeContext, name: string, spec: Bytes, ifRevision?: number): Promise<AsOf> {
  refuseOptions("task.direct", ifRevision, arguments[4]);
  const bytes = asBytes(spec);
  return runOperation("directTask", [context, name, bytes, ifRevision], () => directTaskBy(putOnce, context, name, bytes, ifRevision));
}
