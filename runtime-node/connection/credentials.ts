/**
 * Chooses the credentials of a client command. A user and a token exclude each other, so precedence applies to them as a whole: otherwise a
 * command that was given a restricted token could run as an administrator.
 */
import { printError } from "../visible-text.ts";
import { CommandError, EXIT } from "../exit-codes.ts";

/** The value of a setting in one place. */
export interface SettingValue {
  /** Empty only for a flag, which thereby hides the values of lower precedence. */
  readonly text: string;
  /** Flags, variables and the context rank 0, 1 and 2. */
  readonly rank: number;
  /** The flag or variable, for messages. */
  readonly source: string;
}

export interface Login {
  readonly name: string;
  /** Undefined: prompt for it on the terminal. */
  readonly password: string | undefined;
  /** Without a password: the error message if there is no terminal. */
  readonly withoutTerminal?: string;
}

/** The values of each setting, by precedence. */
type Candidates = Readonly<Record<"user" | "password" | "token" | "tokenFile", readonly SettingValue[]>>;

/** At most one is set. */
interface Chosen {
  readonly login?: Login;
  readonly token?: SettingValue;
  readonly tokenFile?: SettingValue;
}

/** @throws CommandError if a token file has the same precedence as other credentials, or a password has no user */
export function chooseCredentials(candidates: Candidates): Chosen {
  const [user, password, token, tokenFile] = [candidates.user, candidates.password, candidates.token, candidates.tokenFile].map(([first]) =>
    first?.text === "" ? undefined : first,
  );
  const isAnonymous = user === undefined && candidates.user.length > 0;
  const ofLogin = isAnonymous && password?.rank !== 0 ? undefined : rankOf(password) < rankOf(user) ? password : user;
  const given = [ofLogin, token, tokenFile].filter((one) => one !== undefined);
  const [first, second] = given.toSorted((a, b) => a.rank - b.rank);
  if (first === undefined) return {};
  if (first === ofLogin && isHidden(first, candidates)) return {};
  if (first === ofLogin && user === undefined) throw new CommandError(`${first.source} requires --user or QUORATE_USER`, EXIT.usage);
  if (second?.rank === first.rank) {
    // Released scripts may set both, and run as the user. Token files are newer than that.
    if (first !== ofLogin || second !== token)
      throw new CommandError(`${first.source} and ${second.source} cannot be used together`, EXIT.usage);
    printError(`Warning: ${second.source} is ignored, because ${first.source} is set too`);
  }
  if (first === token) return { token };
  return first === tokenFile ? { tokenFile } : { login: loginOf(user!, password, candidates.user) };
}

const rankOf = (value: SettingValue | undefined): number => value?.rank ?? Infinity;

/** `--token "$TOKEN"` with an empty variable must not fall back to a user. */
const isHidden = (login: SettingValue, { token, tokenFile }: Candidates): boolean =>
  [...token, ...tokenFile].some(({ rank }) => rank < login.rank);

function loginOf(user: SettingValue, password: SettingValue | undefined, users: readonly SettingValue[]): Login {
  const owner = users.find(({ rank }) => rank === password?.rank);
  // As in etcdctl, a name may contain a colon if its password is given separately.
  if (password !== undefined && (password.rank <= user.rank || owner?.text === user.text))
    return { name: user.text, password: password.text };
  const colon = user.text.indexOf(":");
  if (colon >= 0) return { name: user.text.slice(0, colon), password: user.text.slice(colon + 1) };
  if (password !== undefined) return { name: user.text, password: password.text };
  const withoutTerminal = `${user.source} requires a password: use NAME:PASSWORD, --password or QUORATE_PASSWORD`;
  return { name: user.text, password: undefined, withoutTerminal };
}
