/** Quotes a text as one word of a POSIX shell, unless it needs no quotes. A command may still take a leading dash for an option. */
export const shellWord = (text: string): string => (/^[\w%./:@-]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`);
