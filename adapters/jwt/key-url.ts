/** Restricts the URLs of issuer keys: an attacker who can alter keys in transit could authenticate as any user. */

/** Accepts `https`, and `http` only for an address of this machine. */
export function isKeyUrl(text: string): boolean {
  if (!URL.canParse(text)) return false;
  const { protocol, hostname } = new URL(text);
  return protocol === "https:" || (protocol === "http:" && /^(127(\.\d+){3}|\[::1\]|localhost)$/.test(hostname));
}
