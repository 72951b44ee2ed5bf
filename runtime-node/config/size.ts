/** Parses sizes in bytes with a binary unit, such as `2GiB`. */

const UNITS: Readonly<Record<string, number>> = { kib: 2 ** 10, mib: 2 ** 20, gib: 2 ** 30, tib: 2 ** 40 };

/** @returns undefined for an invalid size, and for one with a unit that has two meanings: see `sizeAdvice()` */
export function parseSize(written: string): number | undefined {
  const [, amount, unit] = /^([0-9]+(?:\.[0-9]+)?)\s*([KMGT]iB)$/i.exec(written) ?? [];
  return amount === undefined ? undefined : Number(amount) * UNITS[unit!.toLowerCase()]!;
}

/** For some programs `2GB` is 2,000,000,000 bytes, for others 2,147,483,648. @returns undefined for other text */
export function sizeAdvice(written: string): string | undefined {
  const [, amount, letter] = /^\s*([0-9]+(?:\.[0-9]+)?)\s*([KMGT])B?\s*$/i.exec(written) ?? [];
  if (amount === undefined) return undefined;
  const unit = letter!.toUpperCase();
  const decimal = Number(amount) * 1_000 ** ("KMGT".indexOf(unit) + 1);
  return `${unit}B has two meanings: write ${amount}${unit}iB for the binary one, or ${decimal}`;
}
