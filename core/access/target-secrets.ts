/** Who may see the secrets of a push target. */
import { isReason } from "../errors.ts";
import { secretsKey } from "../recipes/push/target-keys.ts";
import { type TargetSecrets, secretsIn } from "../recipes/push/target.ts";
import { readKey } from "../replica/read-keys.ts";
import type { StoreView } from "../store/store-view.ts";

/** The secrets of a target; undefined unless the caller manages its queue. */
export function readableSecrets(viewer: StoreView, queue: string): TargetSecrets | undefined {
  try {
    return secretsIn(readKey(viewer, secretsKey(queue)));
  } catch (error) {
    if (!isReason(error, "permissionDenied")) throw error;
    return undefined;
  }
}
