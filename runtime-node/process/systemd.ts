/**
 * Tells systemd that the server is ready, for units with `Type=notify`. Node cannot write to a datagram socket of the system, so
 * `systemd-notify` does it. Source: https://www.freedesktop.org/software/systemd/man/latest/sd_notify.html.
 */
import { execFile } from "node:child_process";

/** @param failed called with the reason if systemd could not be told. It then ends the server after a while */
export function notifyReady(environment: Readonly<Record<string, string | undefined>>, failed: (reason: string) => void): void {
  if ((environment["NOTIFY_SOCKET"] ?? "") === "") return;
  execFile("systemd-notify", ["--ready"], (error, _stdout, stderr) => {
    if (error !== null) failed(stderr.trim() || error.message);
  });
}
