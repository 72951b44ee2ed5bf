/** `quorate snapshot`: implemented in runtime-node/snapshot. */
export { command } from "../../../snapshot/snapshot-command.ts";
