/**
 * A span for each request, named according to the semantic conventions for HTTP and gRPC. Spans contain the path of a request, which may
 * include a key, but neither its query nor its body, which may include values.
 *
 * Streams over gRPC and the JSON gateway have no span. The span of an event stream ends when the response begins. Requests that wait for
 * something have their own route name (`…?wait`), so that they do not distort the latency of others.
 * Source: https://opentelemetry.io/docs/specs/semconv/http/http-spans/, https://opentelemetry.io/docs/specs/semconv/rpc/grpc/
 */
import { type Attributes, SpanKind } from "@opentelemetry/api";
import { REQUEST_ID, type Route } from "../../core/api/http/exchange.ts";
import type { Credentials } from "../../core/access/credentials.ts";
import { METHODS, isWait } from "../../core/api/http/route-table.ts";
import { type Call, type Method, type Service, waitingError } from "../../core/api/v3/services/services.ts";
import { type ErrorCode, isQuorateError } from "../../core/errors.ts";
import type { Outcome, Tracer } from "./tracer.ts";

/** Attributes of the client and the request ID. */
function clientAttributes(request: Credentials): Attributes {
  const [, address] = /^\[?(.*?)\]?:\d+$/.exec(request.source?.from ?? "") ?? [];
  return {
    "client.address": address,
    "user_agent.original": request.header("user-agent"),
    "quorate.request_id": request.header(REQUEST_ID),
  };
}

export function tracedRoutes(routes: readonly Route[], tracer: Tracer): Route[] {
  return routes.map((route) => {
    if (route.kind === "stream") return route;
    return {
      ...route,
      handle: (request) => {
        const method = METHODS.has(request.method) ? request.method : undefined;
        const path = `${route.pathOf?.(request) ?? route.path}${isWait(route, request) ? "?wait" : ""}`;
        const headers = (name: string): string | undefined => request.header(name);
        const attributes = (): Attributes => ({
          "http.request.method": method ?? "_OTHER",
          "http.route": path,
          "url.path": request.path,
          ...clientAttributes(request),
        });
        const done = ({ status }: { readonly status: number }): Outcome => ({
          attributes: { "http.response.status_code": status, ...(status < 500 ? {} : { "error.type": String(status) }) },
          isError: status >= 500,
        });
        const options = { kind: SpanKind.SERVER, headers, attributes, done };
        return tracer.span(`${method ?? "HTTP"} ${path}`, options, () => route.handle(request));
      },
    };
  });
}

/** For gRPC only: the JSON gateway serves the same methods through its routes. */
export function tracedServices(services: readonly Service[], tracer: Tracer): Service[] {
  return services.map((service) => ({ ...service, methods: service.methods.map((method) => tracedMethod(service.name, method, tracer)) }));
}

function tracedMethod(service: string, method: Method, tracer: Tracer): Method {
  if (method.kind !== "unary" && method.kind !== "waiting") return method;
  const name = `${service}/${method.name}`;
  const failed = (error: unknown): Outcome => {
    const mapped = method.kind === "waiting" ? waitingError(error) : error;
    const code = isQuorateError(mapped) ? mapped.code : "internal";
    const status = code.replace(/[A-Z]/g, "_$&").toUpperCase();
    return { attributes: { "rpc.status_code": status, "error.type": status }, isError: SERVER_ERRORS.has(code) };
  };
  const spanOf = <T>({ credentials }: { readonly credentials: Credentials }, work: () => T): T => {
    const headers = (key: string): string | undefined => credentials.header(key);
    const attributes = (): Attributes => ({ "rpc.system.name": "grpc", "rpc.method": name, ...clientAttributes(credentials) });
    const done = (): Outcome => ({ attributes: { "rpc.status_code": "OK" } });
    return tracer.span(name, { kind: SpanKind.SERVER, headers, attributes, done, failed }, work);
  };
  if (method.kind === "unary") return { ...method, call: (request: unknown, call: Call) => spanOf(call, () => method.call(request, call)) };
  return { ...method, call: (request, call, cancellation) => spanOf(call, () => method.call(request, call, cancellation)) };
}

/** Codes that mark a server span as failed. Other codes are errors of the client. */
const SERVER_ERRORS: ReadonlySet<ErrorCode> = new Set<ErrorCode>([
  "unknown",
  "deadlineExceeded",
  "unimplemented",
  "internal",
  "unavailable",
  "dataLoss",
]);
