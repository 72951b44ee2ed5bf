/** The response header with the warning. */
export const WARNING_HEADER = "quorate-warning";
