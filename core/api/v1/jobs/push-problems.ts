/** Why a target cannot deliver. */
import { type TargetSettings, fixedDestination } from "../../../recipes/push/target-settings.ts";
import { secretsKey } from "../../../recipes/push/target-keys.ts";
import type { TargetState } from "../../../recipes/push/target.ts";
import { queueKey } from "../../../recipes/queues/queue-keys.ts";
import { servicePrefix } from "../../../recipes/registry/services.ts";
import { keysUnder, oneKey } from "../../../recipes/requests.ts";
import type { V1Services } from "../framework/services.ts";
import { problemOfAuthor } from "./job-context.ts";
import { persistentFailure, readHealth } from "./push-health.ts";
import { pauseProblem } from "./restore-keys.ts";

/** Why a target has stopped or keeps failing, and since when it fails. `problem` is null if it works or is only paused. */
export function diagnoseTarget(services: V1Services, target: TargetState): { problem: string | null; failingSince: number | undefined } {
  const { queue, settings, paused } = target;
  const stopped =
    pauseProblem(services.member.store) ?? target.problem ?? problemOfRights(services, target) ?? refusalOf(services, settings);
  const health = stopped === undefined && !paused ? readHealth(services.member.store, queue) : {};
  const failure = persistentFailure(health);
  const failingSince = failure === null ? undefined : health.failing?.sinceMs;
  return { problem: stopped ?? failure, failingSince };
}

/** Why the operator's settings do not allow a target. The instances of a service are checked with each attempt. */
export function refusalOf({ outbound }: V1Services, settings: TargetSettings): string | undefined {
  if (outbound === undefined) return "this store cannot send requests";
  const destination = fixedDestination(settings);
  return destination && outbound.refusal(destination);
}

/** Why the author may not run a target. The entries of a token are checked when it is used. */
export function problemOfRights(services: V1Services, target: TargetState): string | undefined {
  const { queue, settings, author } = target;
  const { auth } = services.member.store;
  const problem = problemOfAuthor(services, author);
  if (problem !== undefined || !auth.enabled) return problem;
  const messages = keysUnder(queueKey(queue, ""));
  const readable = [messages, oneKey(secretsKey(queue))];
  if (settings.service !== undefined) readable.push(keysUnder(servicePrefix(settings.service)));
  const mayRun = auth.permits(author.by!, "write", messages) && readable.every((range) => auth.permits(author.by!, "read", range));
  return mayRun ? undefined : lackOfRights(target);
}

export function lackOfRights({ queue, settings: { service }, author: { by = "its author" } }: TargetState): string {
  const needs = `the queue ${queue} and its secret${service === undefined ? "" : `, and the service ${service}`}`;
  return `${by} no longer has the rights to run it, or never had: it needs ${needs}`;
}
