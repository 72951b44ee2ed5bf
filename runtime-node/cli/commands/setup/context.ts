/** `quorate context`: saves the connection settings of clusters under names. */
import type { Command } from "commander";
import { newCommand, reportErrors } from "../../client-command.ts";
import { DEFAULT_ENDPOINT, type GivenSettings, readClientSettings } from "../../../connection/client-settings.ts";
import { type ContextValues, asStored, readContexts, unknownContext, writeContexts } from "../../../connection/contexts.ts";
import { CommandError, EXIT } from "../../../exit-codes.ts";
import { Printer } from "../../output/printer.ts";

/** Description of the argument `<name>`. */
const CONTEXT = "name of the context";

export function command(): Command {
  const group = newCommand("context", "save addresses, users and certificates of clusters under names", [
    "context add prod --endpoints https://a:2379,https://b:2379 --cacert ca.pem --user ann:secret",
    "context use prod",
    "get greeting --context staging",
    "context list",
  ]);
  for (const part of [add(), use(), list(), remove()]) group.addCommand(part);
  return group;
}

function onContexts(command: Command, action: (args: readonly string[], given: GivenSettings) => void): Command {
  return command.action(() => reportErrors(async () => action(command.args, command.optsWithGlobals<GivenSettings>())));
}

function add(): Command {
  const command = newCommand("add", "save the given connection settings under a name, replacing an existing context").argument(
    "<name>",
    CONTEXT,
  );
  return onContexts(command, ([name], given) => {
    if (name === "") throw new CommandError("the name of the context is empty", EXIT.usage);
    const { context: _, ...values } = given;
    readClientSettings(values, {}); // rejects invalid settings
    const { current, contexts } = readContexts(process.env);
    // The first context becomes the current one.
    writeContexts(process.env, { current: current ?? name!, contexts: { ...contexts, [name!]: asStored(values as ContextValues) } });
    console.log(`Context ${name} added${current === undefined ? " and selected as the current context" : ""}`);
  });
}

function use(): Command {
  return onContexts(newCommand("use", "select the context that commands use without --context").argument("<name>", CONTEXT), ([name]) => {
    const { contexts } = readContexts(process.env);
    if (contexts[name!] === undefined) throw new CommandError(unknownContext(name!, contexts), EXIT.usage);
    writeContexts(process.env, { current: name!, contexts });
    console.log(`Current context is now ${name}`);
  });
}

/** Prints the contexts without passwords and tokens. */
function list(): Command {
  return onContexts(newCommand("list", "list the saved contexts; * marks the current one"), (_, given) => {
    const { current, contexts } = readContexts(process.env);
    const rows = Object.entries(contexts).map(([name, { endpoints = "", user = "" }]) => ({
      name,
      used: name === current,
      endpoints: String(endpoints),
      user: String(user).replace(/:.*/s, ""),
    }));
    new Printer(readClientSettings({ writeOut: given.writeOut, endpoints: DEFAULT_ENDPOINT }, process.env)).show({
      simple: () => rows.map(({ name, used, endpoints }) => `${used ? "*" : " "} ${name} ${endpoints}\n`).join(""),
      json: () => rows,
      table: () => ({
        heads: ["NAME", "USED", "ENDPOINTS", "USER"],
        rows: rows.map(({ name, used, endpoints, user }) => [name, String(used), endpoints, user]),
      }),
    });
  });
}

function remove(): Command {
  return onContexts(newCommand("remove", "remove a context").argument("<name>", CONTEXT), ([name]) => {
    const { current, contexts } = readContexts(process.env);
    if (contexts[name!] === undefined) throw new CommandError(unknownContext(name!, contexts), EXIT.usage);
    const { [name!]: _, ...rest } = contexts;
    writeContexts(process.env, { ...(current === name || current === undefined ? {} : { current }), contexts: rest });
    console.log(`Context ${name} removed`);
  });
}
