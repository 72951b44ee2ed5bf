/** Entry point of the page. */
import { render } from "preact";
import { Shell } from "./shell.tsx";

/** Long enough for the first page to finish loading. */
const PRELOAD_DELAY_MS = 2_000;

render(<Shell />, document.getElementById("app")!);

// Preload the incident page: during an incident, the member that serves its code may be down.
setTimeout(() => void import("./pages/incident.tsx").catch(() => {}), PRELOAD_DELAY_MS);
