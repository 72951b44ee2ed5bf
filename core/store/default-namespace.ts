/** The name by which clients address the default store. */
export const DEFAULT_NAMESPACE = "default";
