/** The middleware that every host program of middleware.test.ts installs. */
import type { MiddlewareHandler } from "hono";
import { bearerAuth } from "hono/bearer-auth";
import { bodyLimit } from "hono/body-limit";
import { compress } from "hono/compress";
import { cors } from "hono/cors";
import { logger } from "hono/logger";

export const TOKEN = "token-of-the-app";
export const ORIGIN = "https://app.example";
export const BODY_BYTES_MAX = 8_192;

export const middleware: readonly MiddlewareHandler[] = [
  logger(),
  cors({ origin: ORIGIN }),
  bearerAuth({ token: TOKEN }),
  bodyLimit({ maxSize: BODY_BYTES_MAX }),
  compress(),
];
