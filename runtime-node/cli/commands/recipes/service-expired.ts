/** What the commands for services say about outages and expired instances, and how they remove the latter. */
import { type ServiceRecords, downText, expiredText, outageText } from "../../../../diagnosis/incident.ts";
import { listAllServices } from "../../../../client/operations/listings.ts";
import { utf8Encode } from "../../../../core/bytes/utf8.ts";
import { downCauseOf, mayStillBeCalled, recentLosses } from "../../../../core/recipes/registry/expired-service.ts";
import type { Catalogue } from "../../../../core/discovery/instances.ts";
import { isReason } from "../../../../core/errors.ts";
import { segmentOf } from "../../../../core/recipes/names.ts";
import { printError } from "../../../visible-text.ts";
import type { Run } from "../../client-command.ts";
import type { Cluster } from "../../../connection/cluster.ts";
import { CommandError, NotFoundError } from "../../../exit-codes.ts";
import { lineOf } from "../keys/past.ts";

const PATH = "/v1/expired-services";

/** Reads the records of the services that the caller may read. */
export const readRecords = (cluster: Cluster): Promise<ServiceRecords> => cluster.v1("GET", PATH);

async function forget(cluster: Cluster, name: string, id?: string): Promise<void> {
  await cluster.v1("DELETE", `${PATH}/${segmentOf(name)}${id === undefined ? "" : `?id=${encodeURIComponent(id)}`}`);
}

/** The line that confirms a removal. */
export const removedText = (name: string): string => `the expired instances of ${lineOf(name)} are removed\n`;

/** @param id undefined: all expired instances of the service */
export async function removeExpired({ cluster, print }: Run, name: string, id: string | undefined): Promise<void> {
  const shownName = lineOf(id === undefined ? name : `${name}/${id}`);
  const records = await readRecords(cluster);
  const found = records.services.find(({ service }) => service === name);
  if (id !== undefined && found?.instances.some((one) => one.id === id) !== true) throw new NotFoundError(`${shownName} is not registered`);
  if (found === undefined) throw new NotFoundError(`${shownName} has no expired instances. To remove one that is registered, add its ID`);
  await forget(cluster, name, id);
  print.write(utf8Encode(id === undefined ? removedText(name) : `${shownName} is removed\n`));
}

/** Removes the services of which only expired instances are left. Those stay that are down, or whose instances callers may still be using. */
export async function removeAllExpired({ cluster, print, hintAtNamespaces }: Run): Promise<void> {
  const { services, outages, time } = await readRecords(cluster);
  const { services: registered } = await listAllServices(cluster.client());
  const expired = services.filter(({ service }) => !registered.has(service));
  const down = new Map(outages.map((outage) => [outage.service, outage]));
  if (expired.length === 0) {
    printError("No service has only expired instances");
    hintAtNamespaces();
  }
  let refused = 0;
  for (const { service: name, instances } of expired) {
    if (down.has(name) || mayStillBeCalled(instances, time)) {
      const ofCallers = down.has(name) ? "ask for it" : "may still be using an instance that expired within five minutes";
      printError(`${lineOf(name)} is kept, because ${down.get(name)?.required === true ? "it is required" : `callers ${ofCallers}`}`);
      continue;
    }
    try {
      await forget(cluster, name);
      print.write(utf8Encode(removedText(name)));
    } catch (error) {
      // Permissions differ between services. Any other error would be repeated for each.
      if (!isReason(error, "permissionDenied")) throw error;
      printError(`${lineOf(name)} is not removed: ${error.message}`);
      refused++;
    }
  }
  if (refused > 0) throw new CommandError(`you may not remove ${refused} of the expired services`);
}

/**
 * Describes the services that cannot take requests, have lost instances or are required, first those that are down.
 * @param name describe only this service, and also those of its expired instances that are no problem
 */
export function problemLines(registered: Catalogue, all: ServiceRecords, name?: string): string[] {
  return [...lossLines(registered, all, name), ...statementLines(all, name)];
}

function lossLines(registered: Catalogue, { services, outages, retired, time }: ServiceRecords, name?: string): string[] {
  const records = new Map(services.map((record) => [record.service, record]));
  const down = new Map(outages.map((outage) => [outage.service, outage]));
  const names = name === undefined ? new Set([...down.keys(), ...records.keys(), ...registered.keys()]) : [name];
  return [...names]
    .filter((service) => !retired.includes(service))
    .flatMap((service) => {
      const [record, outage] = [records.get(service), down.get(service)];
      const all = record?.instances ?? [];
      const recent = recentLosses(all, time);
      const mentioned = name === undefined && outage === undefined ? recent : all;
      const omitted = mentioned.length === all.length ? (record?.omitted ?? 0) : 0;
      const lost = { expired: mentioned.map((one) => ({ ...one, id: lineOf(one.id) })), omitted };
      const cause = outage?.cause ?? downCauseOf(registered.get(service) ?? [], record?.down === true ? recent : []);
      const isLossTheCause = cause !== undefined && record?.down === true;
      const lines: string[] = [];
      if (cause !== undefined) {
        const state = downText({ asked: outage !== undefined, cause, ...lost, ...(!isLossTheCause && { expired: [] }) });
        lines.push(`${lineOf(service)} is ${state}${outage === undefined ? "" : `. ${lineOf(outageText(outage))}`}`);
      }
      if (mentioned.length > 0 && !isLossTheCause) lines.push(`${lineOf(service)} has instances that have expired: ${expiredText(lost)}`);
      return lines;
    });
}

function statementLines({ outages, required, retired }: ServiceRecords, name?: string): string[] {
  if (name !== undefined && retired.includes(name)) return [`${lineOf(name)} is retired until an instance registers`];
  const down = new Set(outages.map(({ service }) => service));
  return required
    .filter(({ service }) => (name ?? service) === service && !down.has(service) && !retired.includes(service))
    .map(({ service, min, usable }) => {
      if (usable < min) return `${lineOf(service)} is required, and has only ${usable} of ${min} usable instances`;
      return `${lineOf(service)} is required${min === 1 ? "" : `, with at least ${min} instances`}`;
    });
}
