/** `quorate service maintenance`, and what the other commands for services say about it. */
import type { Command } from "commander";
import { callOf, unless } from "../../../../client/wire/calls.ts";
import { serverOf } from "../../../../client/operations/operation.ts";
import { alwaysRetried } from "../../../../client/wire/request-id.ts";
import type { RecipeContext } from "../../../../core/recipes/client-port.ts";
import { segmentOf } from "../../../../core/recipes/names.ts";
import { type InstanceId, type Mark, listMarks } from "../../../../core/recipes/registry/maintenance.ts";
import { listServices, pickFrom } from "../../../../core/recipes/registry/services.ts";
import { newCommand, onCluster } from "../../client-command.ts";
import { lineOf } from "../keys/past.ts";

const NOTES = `
The instance is listed as draining until you pass --off, even if it restarts. "quorate service list" names the IDs that are in maintenance,
including those that are not registered. This needs the grant services:NAME:register, but not the secret of the instance.`;

const STATES: Readonly<Record<Mark["state"], string>> = {
  applied: "is in maintenance",
  absent: 'is in maintenance and not registered. "quorate service maintenance" with --off removes the mark',
  overwritten: 'is marked for maintenance, but a plain write has undone that. Repeat "quorate service maintenance"',
};

export function maintenance(): Command {
  const command = newCommand("maintenance", "take an instance out of traffic, or put it back")
    .argument("<name>", "name of the service")
    .argument("<id>", "ID of the instance")
    .option("--off", "end the maintenance");
  command.withNotes(NOTES);
  return onCluster<{ readonly off?: boolean }>(command, async ({ cluster, print }, [name, id], { off = false }) => {
    const client = cluster.client();
    const at = { name: name!, id: id! };
    const marks = await unless("permissionDenied", listMarks(client, at.name), []); // the write names the grant that is needed
    const wasMarked = marks.some((mark) => mark.id === id);
    await send(client, off ? "DELETE" : "PUT", at);
    const list = await listServices(client, at.name);
    const status = list.instances.find((instance) => instance.id === id)?.status;
    const ended = wasMarked ? "is no longer" : "was not";
    print.write(`${name}/${id} ${off ? ended : "is"} in maintenance, and is ${status ?? "not registered"}\n`);
    if (!off && pickFrom(client.host, list, {}) === undefined) process.stderr.write(`Warning: ${name} has no healthy instance left\n`);
  });
}

async function send(client: RecipeContext, method: string, { name, id }: InstanceId): Promise<void> {
  const path = `/v1/services/${segmentOf(name)}/${segmentOf(id, "id")}/maintenance`;
  await serverOf(client, "maintenance").call(callOf<void>(method, path, undefined, undefined, alwaysRetried(client.host)));
}

/**
 * Names the marks on standard error, because scripts read the rows of a list.
 * @param name undefined: all services @param readable the services to look at instead, if the caller may not read all
 */
export async function printMarks(client: RecipeContext, name: string | undefined, readable: Iterable<string> = []): Promise<void> {
  const read = (service: string | undefined) => unless("permissionDenied", listMarks(client, service), undefined);
  const marks = (await read(name)) ?? (await Promise.all(Array.from(readable, read))).flatMap((found) => found ?? []);
  for (const mark of marks) process.stderr.write(`${lineOf(`${mark.name}/${mark.id}`)} ${STATES[mark.state]}\n`);
}
