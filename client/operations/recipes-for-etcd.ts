/** The recipes that run in the client with etcd. All others fail there with `unsupported`. */
export { acquireLock, queueForLock, releaseLock, resumeLock, tryLock } from "../../core/recipes/locks/lock.ts";
export { campaign, queueForElection, releaseCandidature, resumeCampaign, transferElection } from "../../core/recipes/locks/election.ts";
export { waitAtBarrier } from "../../core/recipes/locks/barrier.ts";
export { enterRendezvous, leaveRendezvous, queueForRendezvous } from "../../core/recipes/locks/rendezvous.ts";
