/** The rows of access-table.ts for subscriptions. */
export const SUBSCRIPTION_DOORS = {
  "PUT /v1/subscriptions/{name}": { right: "keys" },
  "GET /v1/subscriptions/{name}": { right: "keys" },
  "GET /v1/subscriptions": { right: "keys" },
  "DELETE /v1/subscriptions/{name}": { right: "keys" },
} as const;
