export { entriesIn } from "../../tokens/role-entries.ts";
