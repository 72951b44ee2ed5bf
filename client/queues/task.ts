/** A task with a typed specification. */
import type { AsOf, CallOptions, RecipeContext } from "../../core/recipes/client-port.ts";
import {
  type Progress,
  type TaskState,
  deleteTask,
  forgetWorker,
  reportProgress,
  taskChange,
  taskState,
} from "../../core/recipes/queues/task.ts";
import type { Session } from "../../core/recipes/session/session.ts";
import { directTask } from "./task-operations.ts";
import type { Duration } from "../../core/recipes/durations.ts";
import { CallOrder } from "../operations/call-order.ts";
import { encodeNow, type Codec } from "../keys/values.ts";
import { tryDecode } from "../keys/decode.ts";
import { refuseOptions, withoutOptions } from "../../core/recipes/unknown-options.ts";

/** A task whose specification has type `T`. */
export interface Task<T, In = T> {
  /** Sets the specification. @throws QuorateError `conflict` if `ifRevision` is not the revision of its last change */
  direct: (spec: In, ifRevision?: number) => Promise<AsOf>;
  /** Reports the progress of a worker, by default as `running`. It counts as lost if the session ends before it has finished. */
  report: (worker: string, progress: Partial<Progress>, session: Session) => Promise<AsOf>;
  /** Reads the specification, which is null if it is not set, and the progress of the workers. A bad `spec` throws when it is used. */
  state: () => Promise<Omit<TaskState, "spec"> & { spec: T | null }>;
  /** Waits for the next change after a revision. With `wait`, it returns whether there was one in that time. */
  whenChanged: {
    (after: number, options: CallOptions & { wait: Duration }): Promise<boolean>;
    (after: number, options?: CallOptions): Promise<void>;
  };
  /** Deletes the report of a worker. */
  forget: (worker: string) => Promise<void>;
  /** Deletes the specification and all reports. */
  delete: () => Promise<void>;
}

/** Creates an object for a task, without sending a request. */
export function taskOf<T, In>(context: RecipeContext, name: string, codec: Codec<T, In>): Task<T, In> {
  const order = new CallOrder(context.host);
  return {
    async direct(spec, ifRevision) {
      refuseOptions("task.direct", arguments[2]);
      const encoded = encodeNow(codec, spec);
      return order.run(async () => directTask(context, name, await encoded, ifRevision));
    },
    // The progress is copied, because the caller may change it before it is sent.
    report: withoutOptions("task.report", async (worker, { ...progress }, session) =>
      order.runShared(() => reportProgress(context, name, worker, progress, session.id)),
    ),
    async state() {
      refuseOptions("task.state", arguments[0]);
      const state = await taskState(context, name);
      if (state.spec === null) return { ...state, spec: null };
      const what = `the specification of the task ${JSON.stringify(name)}`;
      const decoded = await tryDecode(codec, state.spec, () => ({ what, details: { task: name } }));
      if ("value" in decoded) return { ...state, spec: decoded.value };
      return {
        ...state,
        get spec(): T {
          throw decoded.error;
        },
      };
    },
    whenChanged: ((after: number, options?: CallOptions) => taskChange(context, name, after, options)) as Task<T>["whenChanged"],
    forget: withoutOptions("task.forget", (worker) => order.run(() => forgetWorker(context, name, worker))),
    delete: withoutOptions("task.delete", () => order.run(() => deleteTask(context, name))),
  };
}
