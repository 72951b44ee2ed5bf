/** Injects faults and operator actions at random times. The swarm options of the run determine how often each kind occurs. */
import { isVoter, membersOf } from "../../../core/raft/config-change.ts";
import { type MemberMeta, parseMemberMeta } from "../../../core/replica/consensus/consensus-port.ts";
import type { SeededRandom } from "../../support/random/seeded-random.ts";
import type { Member } from "./member.ts";
import type { Simulation } from "./simulation.ts";
import { TICK_MS } from "./swarm.ts";

const MEMBERS_MAX = 6;
const MEMBERS_EVER = 12;
/** Mean interval at which an operator replaces members with a lost disk. */
const REPAIR_MEAN_MS = 1500;
/** Maximum free space of a disk that is nearly full, in segments of the log. */
const SEGMENTS_LEFT_MAX = 3;
/** Mean time between the end of a partition and a crash of the member that was cut off. */
const REPLACING_MEAN_MS = 200;

export class Faults {
  readonly #simulation: Simulation;
  readonly #rng: SeededRandom;
  #stopped = false;

  constructor(simulation: Simulation, rng: SeededRandom) {
    this.#simulation = simulation;
    this.#rng = rng;
  }

  start(): void {
    const { swarm } = this.#simulation;
    this.#every(swarm.partitionEvery, () => this.#partition());
    this.#every(swarm.crashEvery, () => this.#crash());
    this.#every(swarm.powerCutEvery, () => this.#powerCut());
    this.#every(swarm.pauseEvery, () => this.#pause());
    this.#every(swarm.diskErrorEvery, () => this.#diskError());
    this.#every(swarm.memberEvery, () => this.#changeMembers());
    this.#every(swarm.transferEvery, () => this.#transfer());
    this.#every(swarm.diskLossEvery, () => this.#loseDisk());
    this.#every(swarm.diskLossEvery === 0 ? 0 : REPAIR_MEAN_MS, () => this.#replaceLost());
    this.#every(swarm.diskFullEvery, () => this.#fillDisk());
  }

  stop(): void {
    this.#stopped = true;
  }

  #every(mean: number, act: () => void): void {
    if (mean === 0) return;
    this.#simulation.engine.after(this.#rng.exponential(mean), () => {
      if (this.#stopped) return;
      act();
      this.#every(mean, act);
    });
  }

  #later(ms: number, act: () => void): void {
    this.#simulation.engine.after(ms, () => {
      if (!this.#stopped) act();
    });
  }

  get #electionMs(): number {
    return (this.#simulation.swarm.limits.electionTicks ?? 10) * TICK_MS;
  }

  #leader(): Member | undefined {
    return this.#simulation.members.find((member) => member.up && member.running!.raft.status().leading);
  }

  /** Chooses a random member. Half of the time it is the leader, because a fault there has the most effect. */
  #victim(from: readonly Member[]): Member | undefined {
    const leader = this.#leader();
    if (leader !== undefined && from.includes(leader) && this.#rng.hit(0.5)) return leader;
    return from.length === 0 ? undefined : this.#rng.pick(from);
  }

  #partition(): void {
    const { network, members } = this.#simulation;
    const present = members.filter((member) => member.id !== null && !member.gone);
    const victim = this.#victim(present);
    if (victim === undefined) return;
    const order = [victim, ...this.#rng.shuffle(present.filter((member) => member !== victim))];
    const shape = network.partition(order.map((member) => member.id!));
    this.#simulation.count(`partition ${shape}`);
    this.#simulation.note(`partition ${shape} of ${order.map(({ name }) => name).join()}`);
    this.#later(this.#rng.exponential(3 * this.#electionMs), () => {
      this.#simulation.note("heal");
      network.heal();
      // A crash soon after the first contact shows whether entries that were replaced in its log stay replaced.
      if (this.#simulation.swarm.crashEvery === 0 || !this.#rng.hit(0.3)) return;
      this.#later(this.#rng.exponential(REPLACING_MEAN_MS), () => this.#crashOne(victim));
    });
  }

  #restartLater(member: Member): void {
    this.#later(this.#rng.exponential(this.#electionMs), () => {
      if (member.running === null && !member.gone) member.start();
    });
  }

  #running(): Member[] {
    return this.#simulation.members.filter((member) => member.running !== null);
  }

  #crash(): void {
    const victim = this.#victim(this.#running());
    if (victim !== undefined) this.#crashOne(victim);
  }

  #crashOne(victim: Member): void {
    if (victim.running === null) return;
    if (this.#rng.hit(this.#simulation.swarm.inStep)) victim.dieInStep();
    else victim.die(this.#rng.hit(0.5) ? "kill" : "power");
    this.#restartLater(victim);
  }

  /** A power failure of all members, which lose all unsynced data. */
  #powerCut(): void {
    this.#simulation.count("power cut of all");
    for (const member of this.#running()) {
      member.die("power");
      this.#restartLater(member);
    }
  }

  #pause(): void {
    const victim = this.#victim(this.#running());
    if (victim === undefined) return;
    const ms = this.#rng.pick([5, 100, this.#electionMs, 4 * this.#electionMs]);
    this.#simulation.count("pause");
    this.#simulation.note(`${victim.name} is paused for ${ms} ms`);
    victim.running!.life.pause(ms);
  }

  #diskError(): void {
    const victim = this.#victim(this.#running());
    victim?.breakSync();
  }

  /** Destroys the data of a member. A majority of every configuration always keeps its data, because Raft cannot survive more. */
  #loseDisk(): void {
    const simulation = this.#simulation;
    const holders = simulation.members.filter((member) => member.id !== null && member.lives > 0 && !member.gone && !member.lost);
    const how = this.#rng.pick(["empty", "copy", "copy", "machine", "rot", "rot"] as const);
    const isNoticed = (member: Member): boolean => {
      if (how === "empty") return this.#isKnown(member);
      return how === "rot" || (how === "copy" ? member.copiedBoot !== null : this.#isCopyOutdated(member));
    };
    const victim = this.#victim(holders.filter((member) => simulation.isSpare(member) && isNoticed(member)));
    if (victim === undefined) return;
    victim.die(this.#rng.hit(0.5) ? "kill" : "power");
    if (how === "empty") victim.empty();
    else if (how !== "rot") victim.restoreCopy(how === "machine");
    else victim.rot();
    this.#restartLater(victim);
  }

  /**
   * Whether all other members have the number of this disk in their logs. Before that, they cannot distinguish an empty disk from the
   * original one, and an operator would have to remove the member.
   */
  #isKnown(victim: Member): boolean {
    if (!victim.up) return false;
    const { diskId } = victim.running!.raft.identity;
    return this.#haveAgreed(victim, (meta) => meta.diskId === diskId);
  }

  /** Whether all other members have logged a newer start than the old copy's next one. Before that, the copy is undetectable. */
  #isCopyOutdated(victim: Member): boolean {
    const { copiedBoot } = victim;
    return copiedBoot !== null && this.#haveAgreed(victim, (meta) => (meta.boot ?? 0) > copiedBoot);
  }

  /** Whether what all other members have committed about this one meets a condition. */
  #haveAgreed(victim: Member, condition: (meta: MemberMeta) => boolean): boolean {
    const others = this.#simulation.members.filter((member) => member !== victim && member.lives > 0 && !member.gone && !member.lost);
    return others.every((member) => {
      const status = member.running?.raft.raftStatus();
      if (status === null || status === undefined || status.configIndex > member.running!.consensus.applied) return false;
      return condition(parseMemberMeta(status.config.meta[victim.id!]));
    });
  }

  /** Removes members whose disk is lost, and adds new ones in their place. */
  #replaceLost(): void {
    if (this.removeLost()) return;
    const { members, founders } = this.#simulation;
    if (!members.some((member) => member.lost)) return;
    const through = members.find((member) => member.up && member.running!.raft.status().leading);
    const missing = through !== undefined && membersOf(through.running!.raft.raftStatus()!.config).length < founders.length;
    if (missing && members.length < MEMBERS_EVER) this.#add(through, false);
  }

  /**
   * Removes members whose disk is lost.
   * @returns whether there may be more to remove, or no leader to ask
   */
  removeLost(): boolean {
    const simulation = this.#simulation;
    const through = simulation.members.find((member) => member.up && !member.lost && member.running!.raft.status().leading);
    if (through === undefined) return true;
    const present = membersOf(through.running!.raft.raftStatus()!.config);
    const lost = simulation.members.filter(({ id, lost: isLost }) => isLost && id !== null && present.includes(id));
    for (const { id } of lost) simulation.operator("remove", through, (replica) => replica.reconfigure({ op: "remove", id: id! }));
    return lost.length > 0;
  }

  #fillDisk(): void {
    const simulation = this.#simulation;
    const victim = this.#victim(simulation.members.filter((member) => member.running !== null && !member.isFull));
    if (victim === undefined) return;
    simulation.count("disk full");
    simulation.note(`the disk of ${victim.name} is full`);
    victim.fill(this.#rng.int(0, SEGMENTS_LEFT_MAX * simulation.swarm.segmentBytes));
    this.#later(this.#rng.exponential(3 * this.#electionMs), () => {
      simulation.note(`there is free space again on ${victim.name}`);
      victim.clear();
      const up = simulation.members.filter((member) => member.up);
      if (up.length > 0) simulation.disarm(this.#rng.pick(up));
    });
  }

  /** Restarts a process that ended by itself or in a disk operation, as a service manager would. */
  died(member: Member): void {
    this.#restartLater(member);
  }

  #changeMembers(): void {
    const simulation = this.#simulation;
    const asked = simulation.members.filter((member) => member.up);
    if (asked.length === 0) return;
    const through = this.#rng.pick(asked);
    const { config } = through.running!.raft.raftStatus()!;
    const present = membersOf(config);
    const grow = present.length < MEMBERS_MAX && simulation.members.length < MEMBERS_EVER;
    const learners = config.learners;
    const what = this.#rng.pick(grow ? (["add", "add", "remove", "promote"] as const) : (["remove", "promote"] as const));
    if (what === "add") this.#add(through, this.#rng.hit(0.3));
    else if (what === "promote" && learners.length > 0) {
      simulation.operator("promote", through, (replica) => replica.reconfigure({ op: "promote", id: this.#rng.pick(learners) }));
    } else if (present.length > 2) {
      const leader = through.running!.raft.status().leader;
      const id = leader !== null && isVoter(config, leader) && this.#rng.hit(0.3) ? leader : this.#rng.pick(present);
      simulation.operator("remove", through, (replica) => replica.reconfigure({ op: "remove", id }));
    }
  }

  #add(through: Member, learner: boolean): void {
    const simulation = this.#simulation;
    const member = simulation.joiner();
    simulation.operator("add", through, (replica) => replica.reconfigure({ op: "add", peerUrls: [member.url], learner }));
    this.#awaitAddition(member);
  }

  /** Starts the new member once another one lists it. The answer to the request does not matter, because it may have been lost. */
  #awaitAddition(member: Member): void {
    const simulation = this.#simulation;
    simulation.engine.after(this.#rng.exponential(300), () => {
      if (member.running !== null || member.gone) return;
      for (const other of simulation.members) {
        if (!other.up) continue;
        const found = other.running!.raft.members().find(({ meta }) => meta.peerUrls.includes(member.url));
        if (found === undefined) continue;
        member.id = found.id;
        simulation.count("joined");
        member.start();
        return;
      }
      this.#awaitAddition(member);
    });
  }

  #transfer(): void {
    const leader = this.#leader();
    if (leader === undefined) return;
    const others = leader.running!.raft.raftStatus()!.config.voters.filter((id) => id !== leader.id);
    if (others.length === 0) return;
    const to = this.#rng.pick(others);
    this.#simulation.operator("transfer", leader, (replica) => replica.reconfigure({ op: "moveLeader", id: to }));
  }
}
