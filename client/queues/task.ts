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
import type { Codec } from "../keys/values.ts";

/** A task whose specification has type `T`. */
export interface Task<T, In = T> {
  /** Sets the specification. @throws QuorateError `conflict` if `ifRevision` is not the revision of its last change */
  direct: (spec: In, ifRevision?: number) => Promise<AsOf>;
  /** Reports the progress of a worker. The worker counts as lost if the session ends before it has finished. */
  report: (worker: string, progress: Progress, session: Session) => Promise<AsOf>;
  /** Reads the specification, which is null if it is not set, and the progress of the workers. */
  state: () => Promise<Omit<TaskState, "spec"> & { spec: T | null }>;
  /** Waits for the next change after a revision. */
  whenChanged: (after: number, options?: CallOptions) => Promise<void>;
  /** Deletes the report of a worker. */
  forget: (worker: string) => Promise<void>;
  /** Deletes the specification and all reports. */
  delete: () => Promise<void>;
}

/** Creates an object for a task, without sending a request. */
export function taskOf<T, In>(context: RecipeContext, name: string, codec: Codec<T, In>): Task<T, In> {
  return {
    direct: async (spec, ifRevision) => directTask(context, name, await codec.encode(spec), ifRevision),
    report: (worker, progress, session) => reportProgress(context, name, worker, progress, session.id),
    async state() {
      const state = await taskState(context, name);
      return { ...state, spec: state.spec === null ? null : await codec.decode(state.spec) };
    },
    whenChanged: (after, options) => taskChange(context, name, after, options),
    forget: (worker) => forgetWorker(context, name, worker),
    delete: () => deleteTask(context, name),
  };
}
