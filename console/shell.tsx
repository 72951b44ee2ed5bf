/** The frame around every page: navigation, connection status, unsaved changes, appearance, read-only mode and sign-in. */
import { useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";
import { isLeaderless } from "./api.ts";
import { NAMESPACE } from "./base.ts";
import { PAGE_GROUPS, pageAt } from "./pages.ts";
import { DraftLinks } from "./parts/editor/draft-links.tsx";
import { GoTo } from "./parts/go-to.tsx";
import { Icon } from "./parts/icon.tsx";
import { Help, onShortcuts } from "./parts/keyboard.tsx";
import { useTokenLater } from "./parts/auth/log-in.ts";
import { CurrentNamespace } from "./parts/namespaces/current-namespace.tsx";
import { isOffered } from "./parts/offered.ts";
import { useConnectionState } from "./parts/cluster/diagnosis.ts";
import { useReportPolling } from "./parts/cluster/full-report.ts";
import { ProblemCount } from "./parts/cluster/problem-count.tsx";
import { sessionCount } from "./parts/auth/session.ts";
import { Failure } from "./parts/failure.tsx";
import { FarewellNotice, SignIn, SignOut, SignedOut } from "./parts/auth/sign-in.tsx";
import { Toasts } from "./parts/toasts.tsx";
import { Link, currentRoute } from "./router.tsx";
import { currentLocation, readOnly, refusal, signingIn, theme, token, user } from "./state.ts";

const THEMES = { system: "System", light: "Light", dark: "Dark" };
const timeOf = (ms: number): string => new Date(ms).toLocaleTimeString("en-GB");

export function Shell() {
  // The key discards all that the components hold of the previous user.
  return <Frame key={sessionCount.value} />;
}

function Frame() {
  /** The open dialog, if it belongs to no page. */
  const [open, setOpen] = useState<"help" | "go to" | undefined>(undefined);
  const { page, rest } = currentRoute();
  const entry = pageAt(page);
  useEffect(() => theme.subscribe((now) => void (document.documentElement.dataset["theme"] = now)), []);
  // In a layout effect, so that no keystroke is lost after the first paint.
  useLayoutEffect(() => onShortcuts({ help: () => setOpen("help"), goToAnything: () => setOpen("go to") }), []);
  useEffect(() => {
    document.title = [rest.replace(/^\w+\//, ""), entry?.title ?? "Not found", NAMESPACE ?? "", "Quorate"]
      .filter((part) => part !== "")
      .join(" · ");
  }, [entry, rest]);
  useTokenLater();
  const isFirst = useRef(true);
  useEffect(() => {
    // The link that was followed may have been removed. Focus the new page instead of starting again at the top of the document.
    if (!isFirst.current && document.activeElement === document.body) document.getElementById("main")?.focus({ preventScroll: true });
    isFirst.current = false;
  }, [currentLocation.value]);
  const hasEnded = refusal.value !== undefined;
  const View = entry?.view;
  return (
    <>
      <a class="skip" href="#main">
        Skip to main content
      </a>
      <Header current={entry?.path} onGoTo={() => setOpen("go to")} onHelp={() => setOpen("help")} />
      <main id="main" tabIndex={-1}>
        <h1>{entry?.title ?? "Page not found"}</h1>
        {isLeaderless.value && entry?.path !== "incident" && (
          <p class="notice" role="status">
            The cluster has no leader, so nothing can be changed. This page shows what the members that respond still know. It may be out of
            date. <Link to="incident">What to do</Link>
          </p>
        )}
        <FarewellNotice />
        {hasEnded ? (
          <Failure error={refusal.value} />
        ) : View === undefined ? (
          <p>Choose a page from the navigation.</p>
        ) : (
          <View key={token.value === "" ? "nobody" : "somebody"} rest={rest} />
        )}
      </main>
      {open === "help" && <Help onClose={() => setOpen(undefined)} />}
      {open === "go to" && !hasEnded && <GoTo onClose={() => setOpen(undefined)} />}
      {signingIn.value && <SignIn />}
      <Toasts />
    </>
  );
}

interface HeaderProps {
  readonly current: string | undefined;
  readonly onGoTo: () => void;
  readonly onHelp: () => void;
}

function Header({ current, onGoTo, onHelp }: HeaderProps) {
  /** On small screens, the navigation is behind a button. */
  const [isOpen, setOpen] = useState(false);
  useEffect(() => setOpen(false), [currentLocation.value]);
  // Polled on every page, for the connection status and for the list of endpoints to fail over to.
  const { tone: state, text } = useConnectionState();
  useReportPolling();
  const answeredMs = useRef(0);
  if (state !== "lost") answeredMs.current = Date.now();
  return (
    <header data-open={isOpen}>
      <div class="brand">
        <Mark />
        <strong>Quorate</strong>
        <span class={`state ${state}`} role="status">
          {text}
          {state === "lost" && answeredMs.current > 0 && ` since ${timeOf(answeredMs.current)}`}
        </span>
        <span class="folded">
          <Link to="overview">
            <ProblemCount page="overview" hasRoom />
          </Link>
        </span>
        <button class="menu" aria-expanded={isOpen} aria-label="Menu" onClick={() => setOpen(!isOpen)}>
          <Icon name="menu" />
        </button>
      </div>
      <CurrentNamespace />
      <button class="jump" onClick={onGoTo}>
        <Icon name="search" /> Go to … <kbd>Ctrl K</kbd>
      </button>
      <nav aria-label="Pages">
        {Object.entries(PAGE_GROUPS).map(([group, pages]) => (
          <div key={group} role="group" aria-label={group}>
            <span aria-hidden="true">{group}</span>
            {pages
              .filter(({ path }) => isOffered(path))
              .map(({ path, title }) => (
                <Link key={path} to={path} current={path === current}>
                  <Icon name={path} />
                  {title}
                  <ProblemCount page={path} />
                </Link>
              ))}
          </div>
        ))}
      </nav>
      {refusal.value === undefined && <DraftLinks />}
      <Settings onHelp={onHelp} />
    </header>
  );
}

/** The logo: three members, one of them the leader. */
function Mark() {
  return (
    <svg class="mark" viewBox="0 0 24 24" width="22" height="22" aria-hidden="true">
      <path d="M12 6 5 17h14z" fill="none" stroke="currentColor" stroke-width="1.5" />
      <circle cx="12" cy="6" r="4" fill="currentColor" />
      <circle cx="5" cy="17" r="3" fill="currentColor" />
      <circle cx="19" cy="17" r="3" fill="currentColor" />
    </svg>
  );
}

function Settings({ onHelp }: { readonly onHelp: () => void }) {
  return (
    <div class="settings">
      <label class="switch">
        Read-only
        <input
          type="checkbox"
          checked={readOnly.value === "yes"}
          onChange={(event) => (readOnly.value = event.currentTarget.checked ? "yes" : "no")}
        />
      </label>
      <div class="bar">
        <label>
          <span class="hidden">Appearance</span>
          <select value={theme.value} onChange={(event) => (theme.value = event.currentTarget.value)}>
            {Object.entries(THEMES).map(([name, text]) => (
              <option key={name} value={name}>
                {text}
              </option>
            ))}
          </select>
        </label>
        <button aria-label="Keyboard shortcuts" title="Keyboard shortcuts" onClick={onHelp}>
          ?
        </button>
      </div>
      <div class="bar">
        {token.value !== "" && <span class="who">{user.value || "Signed in with a token"}</span>}
        {token.value === "" ? <SignedOut /> : <SignOut />}
      </div>
    </div>
  );
}
