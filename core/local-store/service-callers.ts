/** Names the callers of a service, so that an operator can find and stop them. */
import * as z from "zod";
import type { AuthView } from "../store/auth/auth-store.ts";
import { isAdministrator } from "../access/before-proposing.ts";
import { type Caller, nameOf } from "../access/caller.ts";
import type { Credentials } from "../access/credentials.ts";

/** More than one, because the last is often the operator who looks into the outage. */
const CALLERS_MAX = 3;
/** A longer subject of a platform identity is cut, which limits the size of a member's facts. */
const TOKEN_CHARS_MAX = 200;

const callerOut = z.object({
  kind: z.enum(["request", "dns", "job"]).describe("`job`: the store itself, which pushes the messages of a queue to the service."),
  user: z.string().optional().describe("Missing if authentication is off."),
  token: z.string().optional().describe("ID of the scoped token, or the subject of the platform identity. Only administrators see it."),
  address: z.string().optional().describe("Only administrators see it."),
  time: z.int().describe("Of its last request, in milliseconds since 1970."),
});

/** The schema of the callers of a service. */
export const callersOut = z.array(callerOut).describe(`The last ${CALLERS_MAX} who have asked for the service, the latest first.`);

/** Someone who has asked for a service, and when. */
export type ServiceCaller = z.infer<typeof callerOut>;
/** Someone who asks for a service. */
export type CallerName = Omit<ServiceCaller, "time">;

/** Names the sender of a request. */
export function callerNameOf({ user, tokenId, identity }: Caller, { source }: Pick<Credentials, "source">): CallerName {
  return {
    kind: "request",
    user: user || undefined,
    token: identity?.subject.slice(0, TOKEN_CHARS_MAX) ?? tokenId,
    address: source?.from?.replace(/:\d+$/, "").replace(/^\[(.*)\]$/, "$1") || undefined,
  };
}

function isSameCaller(a: CallerName, b: CallerName): boolean {
  return a.kind === b.kind && a.user === b.user && a.token === b.token && a.address === b.address;
}

/** The last different callers. @param all the latest first */
export function lastCallers(all: readonly ServiceCaller[]): ServiceCaller[] {
  return all.filter((one, at) => all.findIndex((other) => isSameCaller(one, other)) === at).slice(0, CALLERS_MAX);
}

/** As in the history, only administrators see more than the user name. */
export function visibleCallers(auth: AuthView, reader: Caller, callers: readonly ServiceCaller[] = []): ServiceCaller[] | undefined {
  if (callers.length === 0) return undefined;
  const isAdmin = reader.scope === undefined && isAdministrator(auth, nameOf(reader));
  return isAdmin ? [...callers] : lastCallers(callers.map(({ kind, user, time }) => ({ kind, user, time })));
}
