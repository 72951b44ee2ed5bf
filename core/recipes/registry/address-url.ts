/** An instance whose `address` is a URL. The address stays as it was written, because programs may read it as a URL. */

/** @param port used if the address has none @returns undefined unless the address is an HTTP or HTTPS URL without credentials */
export function urlInAddress(address: string, port: number | undefined): string | undefined {
  const [, origin, rest] = /^(https?:\/\/[^/?#@]+)([/?#].*)?$/i.exec(address) ?? [];
  if (origin === undefined) return undefined;
  const needsPort = port !== undefined && !/:\d+$/.test(origin);
  const url = needsPort ? `${origin}:${port}${rest ?? ""}` : address;
  return URL.canParse(url) ? url : undefined;
}
