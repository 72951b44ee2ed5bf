/** Reports an address that some callers cannot use. It is not refused, because programs may give it their own meaning. */
import type { ServiceInfo } from "../../core/recipes/registry/services.ts";
import { warnOnce } from "../warnings.ts";

/** The message omits the address, which may contain a password. */
export function warnAboutAddress({ address = "", port }: Partial<ServiceInfo>): void {
  const isUrl = /:\/\//.test(address);
  const hasTwoPorts = port !== undefined && /^[^:]+:\d+$/.test(address);
  if (!isUrl && !hasTwoPorts) return;
  warnOnce('address should be only a host name or IP address, so that all callers can use it: pass "scheme" and "port" separately');
}
