/** What the server accepts as an instance, whether it is registered by hand or on a lease of a client library. */
import * as z from "zod";
import { errBadField, isReason } from "../../../../errors.ts";
import { mapLabels } from "../../../../recipes/registry/instance-labels.ts";
import { asReported } from "../../../../recipes/registry/maintenance.ts";
import { whyNotAField } from "../../../../recipes/registry/option-names.ts";
import { type Value, userFields } from "../../../../recipes/registry/registry.ts";
import { CHECK_HOSTS_FLAG, type Prober, type ServiceCheck, checkSettingsOf } from "../../../../recipes/registry/service-check.ts";
import { checkService } from "../../../../recipes/registry/service-input.ts";
import { STATUSES, WEIGHT_MAX } from "../../../../recipes/registry/services.ts";
import { FIELD_MESSAGES, badField } from "../../framework/field-messages.ts";
import { objectField, writtenDurationField } from "../../framework/fields.ts";
import { limitLists } from "../../framework/long-lists.ts";

const addressField = z.string().min(1).optional().describe("Host name or IP address at which callers reach it. Required without `url`.");

/** The fields of an instance besides its address and URL. */
export const instanceFields = {
  port: z.int().min(1).max(65_535),
  scheme: z.string(),
  ...mapLabels(() => z.string()),
  weight: z.number().min(0).max(WEIGHT_MAX).describe("Share of the load, compared with other instances. Default: 1."),
  tags: z.array(z.string()),
  status: z.enum(STATUSES).describe("`draining`: accepts no new work. Default: passing."),
  meta: objectField,
  check: z
    .strictObject({
      url: z
        .string()
        .describe(
          "`http://…` or `https://…`, which passes with a status from 200 to 299, or `tcp://HOST:PORT`, which passes if it connects. With `url`, a path is enough.",
        ),
      interval: writtenDurationField.optional().describe('Time between two checks, "1s" to "1h". Default: 10s.'),
      timeout: writtenDurationField.optional().describe("Time limit of a check, at most the interval. Default: 2s."),
      failAfter: z.int().min(1).max(100).optional().describe("Failures in a row after which the instance is critical. Default: 3."),
      renews: z
        .boolean()
        .optional()
        .describe("Whether a check that passes renews the registration, so that it needs no heartbeats. Default: false."),
    })
    .describe("Health check that the store runs. Only for addresses that `--service-check-hosts` allows; returns 400 for others."),
};

const UNKNOWN_FIELDS = {
  error: (issue: z.core.$ZodRawIssue) => (issue.code === "unrecognized_keys" ? whyNotAField(issue.keys[0]!) : undefined),
};

/** A whole instance. */
export const instanceIn = z.strictObject(
  {
    address: addressField,
    url: z.string().optional().describe("An `http` or `https` URL, instead of `address`, `port` and `scheme`, which follow from it."),
    ...z.object(instanceFields).partial().shape,
  },
  UNKNOWN_FIELDS,
);

/** The fields of an instance that change. */
export const changeIn = z.strictObject(
  { address: z.string().min(1).optional(), ...z.object(instanceFields).partial().shape },
  UNKNOWN_FIELDS,
);

/** Returns an instance as it is stored. @throws QuorateError badField */
export function admitInstance(sent: Value, prober: Prober | undefined): Value {
  limitLists(instanceIn, sent);
  const parsed = instanceIn.safeParse(sent, FIELD_MESSAGES);
  if (!parsed.success) throw badField(parsed.error, "value");
  const value = checkService(parsed.data);
  refuseCheck(value, prober);
  return value;
}

/**
 * Like `admitInstance`, for an instance that has been registered and is still running. It must be able to return and to drain after an
 * upgrade, or after its check was disallowed, so only a new problem is refused.
 * @param readStored returns undefined if the instance is no longer listed
 */
export async function readmitInstance(
  sent: Value,
  prober: Prober | undefined,
  readStored: () => Promise<Value | undefined>,
): Promise<Value> {
  try {
    return admitInstance(sent, prober);
  } catch (error) {
    if (!isReason(error, "badField")) throw error;
    const stored = await readStored();
    if (stored !== undefined && refusalOf(stored, prober) !== error.message) throw error;
    return sent;
  }
}

function refusalOf(stored: Value, prober: Prober | undefined): string | undefined {
  const { checked: _, ...sent } = asReported(userFields(stored));
  try {
    admitInstance(sent, prober);
    return undefined;
  } catch (error) {
    return (error as Error).message;
  }
}

/** @throws QuorateError badField if this server is not allowed to check the address */
export function refuseCheck({ check }: Value, prober: Prober | undefined): void {
  if (check === undefined) return;
  const { url } = checkSettingsOf(check as ServiceCheck);
  if (prober === undefined)
    throw errBadField(
      "check",
      "check: this store checks no services. A member on Node does if it is started with --service-check-hosts, a Worker with SERVICE_CHECK_HOSTS, and a test store with the option probe",
    );
  if (!prober.allows(url))
    throw errBadField("check.url", `check.url: must be an address that ${prober.setting ?? CHECK_HOSTS_FLAG} allows; ${url.host} is not`);
}
