/** A learner that the leader cannot dial is not promoted. It reports that, and registers its address if the setting has been corrected. */
import type { TcpTransport } from "../../adapters/tcp-transport/tcp-transport.ts";
import { hexId } from "../../core/bytes/hex-id.ts";
import type { Consensus } from "../../core/replica/consensus/consensus-port.ts";
import type { Replica } from "../../core/replica/replica.ts";
import type { Settings } from "../config/settings.ts";
import type { Logger } from "../observability/logger.ts";
import { sameUrls } from "./initial-cluster.ts";
import { DEFAULT_PEER_URLS } from "./peer-transport.ts";

/** How often `LearnerAddress.check` is called. */
export const ADDRESS_CHECK_MS = 1_000;
/** Together longer than the leader's longest pause between two attempts to connect. */
const FAILED_CHECKS_MIN = 4;
const LOG_EVERY_CHECKS = 30;

interface Options {
  readonly settings: Settings;
  readonly consensus: Pick<Consensus, "identity" | "members" | "status">;
  readonly transport: Pick<TcpTransport, "isDialledBy" | "fetchMembers" | "stats">;
  readonly replica: Pick<Replica, "reconfigure">;
  readonly logger: Logger;
}

/** Watches whether the leader connects to this member while it is a learner. */
export class LearnerAddress {
  readonly #options: Options;
  #failedChecks = 0;
  #isBusy = false;
  /** Once the setting has been the registered address, a difference comes from `member update`, which must not be undone. */
  #wasRegistered = false;
  #problem: string | undefined;

  constructor(options: Options) {
    this.#options = options;
  }

  /** What is wrong with the address, if anything. */
  get problems(): readonly string[] {
    return this.#problem === undefined ? [] : [this.#problem];
  }

  /** Never rejects. */
  async check(): Promise<void> {
    if (this.#isBusy) return;
    const { consensus, transport, logger } = this.#options;
    const self = consensus.members().find(({ id }) => id === consensus.identity.memberId);
    const { leader } = consensus.status();
    const isConnected = self?.learner === true && transport.stats().some(({ peer, connected }) => peer === leader && connected);
    if (!isConnected || transport.isDialledBy(leader!)) {
      this.#failedChecks = 0;
      this.#problem = undefined;
      return;
    }
    this.#wasRegistered ||= sameUrls(self.meta.peerUrls, this.#advertised);
    if (++this.#failedChecks < FAILED_CHECKS_MIN) return;
    this.#isBusy = true;
    // The default may only mean that the setting was dropped after the first start.
    const isCorrected = !this.#wasRegistered && !sameUrls(this.#advertised, DEFAULT_PEER_URLS);
    const problem = await (isCorrected ? this.#register(self.id) : this.#describe(self.id, self.meta.peerUrls));
    this.#isBusy = false;
    if (problem !== undefined && (problem !== this.#problem || this.#failedChecks % LOG_EVERY_CHECKS === 0)) logger.warn(problem);
    this.#problem = problem;
  }

  get #advertised(): string[] {
    return this.#options.settings["initial-advertise-peer-urls"].map((url) => url.replace(/\/$/, "")).toSorted();
  }

  /** @returns the problem, if that fails */
  async #register(id: string): Promise<string | undefined> {
    const peerUrls = this.#advertised;
    try {
      await this.#options.replica.reconfigure({ op: "update", id, peerUrls });
    } catch (error) {
      return `the leader cannot connect to this member, and registering --initial-advertise-peer-urls ${peerUrls.join()} failed: ${(error as Error).message}`;
    }
    this.#options.logger.info({ peerUrls }, "registered this member's new --initial-advertise-peer-urls");
    this.#failedChecks = 0;
    return undefined;
  }

  /** Dials the address from here, which tells a wrong port or certificate from an obstacle between the machines. */
  async #describe(id: string, urls: readonly string[]): Promise<string> {
    const { settings, transport } = this.#options;
    const finding = await Promise.any(urls.map((url) => transport.fetchMembers(url))).then(
      () =>
        "The address responds here, so check that it leads to this member from the leader's machine too, and that no firewall blocks it",
      ({ errors }: AggregateError) =>
        `The address fails here too (${errors.map((error: Error) => error.message || "no connection").join("; ")})`,
    );
    return (
      `the leader cannot connect to this member at ${urls.join()}, so it stays a learner. ${finding}. ` +
      `Correct --initial-advertise-peer-urls or --listen-peer-urls (${(settings["listen-peer-urls"] ?? DEFAULT_PEER_URLS).join()}) ` +
      `and restart this member, or run quorate member update ${hexId(id)} --peer-urls URL`
    );
  }
}
