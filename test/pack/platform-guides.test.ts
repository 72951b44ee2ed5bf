/** The guides for Deno, AWS Lambda, Cloudflare Workers and Next.js. getting-started.ts runs the other pages. */
import { describe } from "vitest";
import { PLATFORM_GUIDES, testGuides } from "./test-guides.ts";

describe("getting started", () => testGuides(PLATFORM_GUIDES));
