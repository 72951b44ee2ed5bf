/** Reads the variables once for all requests of an isolate, and logs what is wrong with them. */
import { log } from "./log.ts";
import { type Env, SettingError, type Settings, settingsOf, warningsOf } from "./settings.ts";

const resultsBy = new WeakMap<Env, Settings | SettingError>();

/** Returns the settings, or the error with which every request must be refused. */
export function checkedSettings(env: Env): Settings | SettingError {
  const result = resultsBy.get(env) ?? readAndLog(env);
  resultsBy.set(env, result);
  return result;
}

function readAndLog(env: Env): Settings | SettingError {
  try {
    const settings = settingsOf(env);
    for (const warning of warningsOf(settings)) log("warn", warning, {});
    return settings;
  } catch (error) {
    if (!(error instanceof SettingError)) throw error;
    log("error", "the store refuses all requests because of an invalid variable", { error: error.message });
    return error;
  }
}
