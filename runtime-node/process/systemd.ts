/**
 * Notifies systemd of readiness, for units with `Type=notify`. Runs `systemd-notify`, because Node has no Unix datagram sockets. Source:
 * https://www.freedesktop.org/software/systemd/man/latest/sd_notify.html.
 */
import { execFile } from "node:child_process";

/** @param failed called with the reason if the notification failed. systemd then stops the server after a timeout */
export function notifyReady(environment: Readonly<Record<string, string | undefined>>, failed: (reason: string) => void): void {
  if ((environment["NOTIFY_SOCKET"] ?? "") === "") return;
  execFile("systemd-notify", ["--ready"], (error, _stdout, stderr) => {
    if (error !== null) failed(stderr.trim() || error.message);
  });
}
