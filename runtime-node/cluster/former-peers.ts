/**
 * Stops a member that has founded a cluster although it had lost its disk and belongs to another. Its settings cannot show that if the
 * others were added later, but these keep calling its peer port.
 *
 * A call alone proves nothing, because anybody can make one. So the member asks the caller for its member list, and stops only if that has
 * a member of its own name and address on another disk. A founder that has started with data stops only for a cluster that is older than
 * its own: otherwise, the caller's is the second one. A member that has joined, or was restored or recovered, is never stopped.
 */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { replaceFile } from "../../adapters/file-storage/replaced-file.ts";
import { QuorateError } from "../../core/errors.ts";
import type { Consensus, ConsensusMember } from "../../core/replica/consensus/consensus-port.ts";
import type { PeerAddress } from "../../core/replica/transport-port.ts";
import { MemberFileSystem } from "../member-files.ts";
import { type BootstrapOptions, membersIn } from "./bootstrap.ts";
import { sameUrls } from "./initial-cluster.ts";

/** Has the URL of the peer that has stopped the member. Without it, each restart would serve until the next call. */
const FILE = "former-peer";
/** Limits on the connections that callers can make this member open. */
const URLS_MAX = 4;
const PAUSE_MS = 250;
/** How soon a running peer calls. It dials every two seconds, and must then be asked. */
export const CALL_WITHIN_MS = 3_000;

export interface FormerPeersOptions extends Pick<BootstrapOptions, "name" | "peerUrls" | "fetchMembers" | "sleep"> {
  readonly directory: string;
  readonly consensus: Pick<Consensus, "identity" | "members">;
  readonly onFound: (error: QuorateError) => void;
}

/** 0 if the cluster has not recorded it. */
const foundedAt = (members: readonly ConsensusMember[]): number => Math.max(0, ...members.map(({ meta }) => meta.foundedAt ?? 0));

export class FormerPeers {
  readonly #options: FormerPeersOptions;
  readonly #file: string;
  /** The clusters for which the member stops. */
  #stopsFor: "none" | "older" | "any" = "none";
  #isAsking = false;

  constructor(options: FormerPeersOptions) {
    this.#options = options;
    this.#file = join(options.directory, FILE);
  }

  /** Call it when the member founds a cluster. */
  watch(): void {
    this.#stopsFor = "any";
  }

  /**
   * Call it when the member has started with data. Repeats the check that has ended an earlier run, if any.
   * @param isFounder whether the member has founded its cluster from an empty directory
   * @throws QuorateError alreadyStarted
   */
  async resume(isFounder: boolean): Promise<void> {
    if (isFounder) this.#stopsFor = "older";
    if (!existsSync(this.#file)) return;
    this.watch();
    const error = await this.#ask(readFileSync(this.#file, "utf8").trim());
    if (error !== undefined) throw error;
  }

  /** Call it for each process that connects as a member, whether it is accepted or not. Never rejects. */
  async onCaller({ id, urls }: PeerAddress): Promise<void> {
    const { consensus, sleep, onFound } = this.#options;
    if (this.#stopsFor === "none" || this.#isAsking || consensus.members().some((member) => member.id === id)) return;
    this.#isAsking = true;
    for (const url of urls.slice(0, URLS_MAX)) {
      const error = await this.#ask(url);
      if (error === undefined) continue;
      // The member must stop even if its disk is full.
      await replaceFile(new MemberFileSystem(), this.#file, () => `${url}\n`).catch(() => undefined);
      return onFound(error);
    }
    await sleep(PAUSE_MS);
    this.#isAsking = false;
  }

  /** @returns the reason to stop, if the peer responds and gives one */
  async #ask(url: string): Promise<QuorateError | undefined> {
    const { name, peerUrls, directory, consensus, fetchMembers } = this.#options;
    const response = await fetchMembers(url).catch(() => undefined);
    const members = response === undefined ? [] : membersIn(response);
    const self = members.find(({ meta }) => meta.name === name && sameUrls(meta.peerUrls, peerUrls));
    if (self?.meta.diskId === undefined || self.meta.diskId === consensus.identity.diskId) return undefined;
    if (this.#stopsFor === "older" && foundedAt(members) >= foundedAt(consensus.members())) return undefined;
    const message =
      `this member has started empty and founded a second cluster: the peer at ${url} knows it with other data. ` +
      `If its volume is missing, mount it. To rejoin, move the contents of ${directory} away, and start it with --join. ` +
      "To replace that cluster, stop its members first";
    return new QuorateError("failedPrecondition", "alreadyStarted", message, { url, directory });
  }
}
