/** Entry point of the page. */
import { render } from "preact";
import { adoptSession, offerLinkedSession } from "./parts/auth/shared-session.ts";
import { chooseStartPage } from "./parts/namespaces/start-page.ts";
import { Shell } from "./shell.tsx";
import { token } from "./state.ts";

/** Long enough for the first page to finish loading. */
const PRELOAD_DELAY_MS = 2_000;

offerLinkedSession();
void adoptSession().then(() => {
  token.subscribe(() => void chooseStartPage());
  render(<Shell />, document.getElementById("app")!);
});

// Preload the incident page: during an incident, the member that serves its code may be down.
setTimeout(() => void import("./pages/incident.tsx").catch(() => {}), PRELOAD_DELAY_MS);
