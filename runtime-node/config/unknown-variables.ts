/** Refuses variables that look like settings but are none, because a misspelled one may be the rule that protects the store. */
import { CLIENT_VARIABLES } from "../connection/client-variables.ts";
import { ConfigError } from "./config-error.ts";
import { PREFIXES, type SettingInputs, readVariable, settingVariables } from "./config.ts";
import { didYouMean, suggestionFor } from "./suggestion.ts";

type Environment = SettingInputs["environment"];

/** Variables of other programs, which a member inherits from the same shell or container. */
const OF_OTHERS = [
  // Apps and client commands, besides `CLIENT_VARIABLES`
  /^QUORATE_(?:SIGNING_SECRET|DEST_TOKEN)$/,
  // What `quorate lock`, `elect`, `queue` and `watch` tell the program that they run, and their supervisor on Windows
  /^QUORATE_(?:FENCE|MESSAGE_ID|DELIVERIES|RUNTIME|SCRIPT|SUPERVISOR)$|^ETCD_(?:LOCK|WATCH)_(?:KEY|REV|VALUE|REVISION|EVENT_TYPE)$/,
  // Tests, benchmarks, and the usual name for the release in a Dockerfile or CI job
  /^QUORATE_(?:TEST_|BENCH_|VERSION$)/,
  // etcd's images, installation script and Go client
  /^ETCD_(?:VER|VERSION|UNSUPPORTED_ARCH|CLIENT_DEBUG)$/,
  // Kubernetes, for each Service: https://kubernetes.io/docs/concepts/services-networking/service/#environment-variables
  /_SERVICE_(?:HOST|PORT(?:_\w+)?)$|_PORT_\d+_(?:TCP|UDP|SCTP)(?:_(?:PROTO|PORT|ADDR))?$/,
];

/** Kubernetes also sets `QUORATE_PORT=tcp://…`. With a bare number, it is an operator's attempt to choose the port. */
const isServiceLink = (name: string, value: string): boolean => name.endsWith("_PORT") && /^(?:tcp|udp|sctp):\/\//.test(value);

const prefixOf = (variable: string): string | undefined => PREFIXES.find((prefix) => variable.startsWith(prefix));

/** Names of variables that have a value and our prefix or etcd's, but belong to no known program. */
export function unknownVariables(environment: Environment): string[] {
  const known = new Set([...settingVariables(), ...CLIENT_VARIABLES]);
  return Object.keys(environment).filter((name) => {
    const value = prefixOf(name) === undefined ? undefined : readVariable(environment, name)?.value;
    return value !== undefined && !known.has(name) && !isServiceLink(name, value) && !OF_OTHERS.some((pattern) => pattern.test(name));
  });
}

/** The variable that was probably meant: the same name with the other prefix, or else a similar one with the same prefix. */
function closestVariable(name: string): string | undefined {
  const prefix = prefixOf(name)!;
  const typed = name.slice(prefix.length);
  const known = settingVariables();
  const withOtherPrefix = PREFIXES.map((other) => other + typed).find((one) => known.includes(one));
  if (withOtherPrefix !== undefined) return withOtherPrefix;
  const names = known.filter((one) => one.startsWith(prefix)).map((one) => one.slice(prefix.length));
  const meant = suggestionFor(typed, names);
  return meant === undefined ? undefined : prefix + meant;
}

/**
 * Checks `unknownVariables`. Apps, charts and Docker links use etcd's prefix too, so with that only a name close to a setting is refused.
 * Messages have no values, which may be passwords.
 * @returns a warning for each of the others
 * @throws ConfigError with a line for each refused variable
 */
export function checkUnknownVariables(environment: Environment): string[] {
  const problems: string[] = [];
  const warnings: string[] = [];
  for (const name of unknownVariables(environment)) {
    const meant = closestVariable(name);
    if (meant === undefined && prefixOf(name) === "ETCD_") warnings.push(`${name} is not a setting and is ignored`);
    else problems.push(`${name} is not a setting${didYouMean(meant) || ": unset it"}`);
  }
  if (problems.length > 0) throw new ConfigError(problems.join("\n"));
  return warnings;
}
