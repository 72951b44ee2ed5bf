/** Entry point of the page. */
import { render } from "preact";
import { adoptSession, offerLinkedSession } from "./parts/auth/shared-session.ts";
import { chooseStartPage } from "./parts/namespaces/start-page.ts";
import { preloadParts } from "./parts/on-demand.tsx";
import { Shell } from "./shell.tsx";
import { token } from "./state.ts";

offerLinkedSession();
void adoptSession().then(() => {
  token.subscribe(() => void chooseStartPage());
  render(<Shell />, document.getElementById("app")!);
});

addEventListener("load", () => void preloadParts());
