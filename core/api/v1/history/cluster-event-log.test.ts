import { expect, test } from "vitest";
import type { PeerInfo } from "../../../replica/member.ts";
import type { Alarm } from "../../../store/command.ts";
import { ClusterEventLog, CLUSTER_EVENTS_MAX, type ClusterEvent } from "./cluster-event-log.ts";

const peer = (id: string, name: string, learner = false): PeerInfo => ({
  id,
  name,
  learner,
  peerUrls: [`http://${id}:2380`],
  clientUrls: [],
});

/** A member named a, and what it sees. */
class Scene {
  leaderId = "1";
  term = 2;
  leaderSince = 1_000;
  members = [peer("1", "a"), peer("2", "b"), peer("3", "c")];
  alarms: Alarm[] = [];
  links = ["2", "3"].map((id) => ({ peer: id, connected: true, problem: null as string | null, changedAt: 500 }));
  nowMs = 9_000;

  clusterLog(earlier: readonly ClusterEvent[] = [], keep?: (note: ClusterEvent) => void): ClusterEventLog {
    const status = () => ({ leaderId: this.leaderId, term: this.term, leaderSince: this.leaderSince, startedAt: 100 });
    const member = { memberId: "1", status, members: () => this.members, store: { alarms: () => this.alarms } };
    const options = {
      links: () => this.links,
      wallMs: () => this.nowMs,
      version: "1.2.3",
      earlier,
      ...(keep === undefined ? {} : { keep }),
    };
    return new ClusterEventLog({ member: member as never, ...options });
  }
}

const logged = ({ events }: ClusterEventLog, from = 0): string[] =>
  events.slice(from).map(({ time, name, text }) => `${time} ${name} ${text}`);

test("a leader change is logged with its time, as is a period without a leader", () => {
  const scene = new Scene();
  const clusterLog = scene.clusterLog();
  clusterLog.poll();
  clusterLog.poll();
  expect(logged(clusterLog)).toEqual(["100 a started with version 1.2.3", "1000 a leads in term 2"]);
  Object.assign(scene, { leaderId: "0", leaderSince: 2_000 });
  clusterLog.poll();
  Object.assign(scene, { leaderId: "2", term: 4, leaderSince: 3_000.5 });
  clusterLog.poll();
  expect(logged(clusterLog, 2)).toEqual(["2000 a no longer leads, and no other member does yet", "3000 b leads in term 4"]);
});

test("members that are added, promoted, removed or unreachable are logged", () => {
  const scene = new Scene();
  scene.links[1] = { ...scene.links[1]!, connected: false };
  const clusterLog = scene.clusterLog();
  clusterLog.poll();
  scene.links = [
    { peer: "2", connected: false, problem: "connection refused", changedAt: 4_000 },
    { peer: "3", connected: true, problem: null, changedAt: 4_500 },
  ];
  scene.members = [...scene.members, peer("4", "", true)];
  clusterLog.poll();
  scene.links[0] = { peer: "2", connected: true, problem: null, changedAt: 5_000 };
  scene.members = [peer("1", "a"), peer("2", "b"), peer("4", "d")];
  clusterLog.poll();
  expect(logged(clusterLog, 2)).toEqual([
    "9000 http://4:2380 was added as a learner",
    "4000 b cannot be reached from a: connection refused",
    "9000 d was promoted to a voter",
    "9000 c was removed from the cluster",
    "5000 b can be reached again from a",
  ]);
});

test("alarms are logged when they are raised and disarmed", () => {
  const scene = new Scene();
  const clusterLog = scene.clusterLog();
  clusterLog.poll();
  scene.alarms = [{ alarm: "nospace", memberId: "2" }];
  clusterLog.poll();
  scene.alarms = [];
  clusterLog.poll();
  expect(logged(clusterLog, 2)).toEqual(["9000 b is full: the alarm NOSPACE was raised", "9000 b no longer has the alarm NOSPACE"]);
});

test("a restarted member restores its log without duplicates, and drops the oldest events", () => {
  const scene = new Scene();
  const persisted: ClusterEvent[] = [];
  scene.clusterLog([], (note) => void persisted.push(note)).poll();
  const again = scene.clusterLog(persisted);
  again.poll();
  expect(logged(again, 1)).toEqual(["1000 a leads in term 2", "100 a started with version 1.2.3"]);
  for (let n = 0; n < CLUSTER_EVENTS_MAX; n++) {
    scene.term++;
    again.poll();
  }
  expect(again.events).toHaveLength(CLUSTER_EVENTS_MAX);
  expect(again.events[0]?.text).toBe("leads in term 3");
});

test("a peer that was lost before a restart is logged when it is back", () => {
  const scene = new Scene();
  const first = scene.clusterLog();
  first.poll();
  scene.links[0] = { peer: "2", connected: false, problem: null, changedAt: 4_000 };
  first.poll();
  const again = scene.clusterLog(first.events);
  again.poll();
  scene.links[0] = { peer: "2", connected: true, problem: null, changedAt: 5_000 };
  again.poll();
  expect(logged(again, 2)).toEqual([
    "4000 b cannot be reached from a",
    "100 a started with version 1.2.3",
    "5000 b can be reached again from a",
  ]);
});
