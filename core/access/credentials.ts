/** What access control needs to know of a request, whichever API has received it. */

/** Where a request came from, for logs and audits. */
export interface RequestSource {
  /** Address and port of the client. */
  readonly from?: string | undefined;
  /** Method and path without the query, such as `PUT /v1/kv/a`; for gRPC, the name of the method. */
  readonly request?: string | undefined;
  /** `X-Request-Id` as sent by the client. */
  readonly requestId?: string | undefined;
  /** ID of the trace that the client reports to be part of. */
  readonly traceId?: string | undefined;
}

/** The parts of a request that can identify a user. */
export interface Credentials {
  /** @param name in lower case */
  header(name: string): string | undefined;
  /**
   * Common name in the client's certificate, if such names identify users (`--client-cert-auth`); empty if the certificate has none.
   * Undefined if they do not, or without a certificate.
   */
  readonly certificateName?: string | undefined;
  /** The part of the path that has selected a namespace, such as `/ns/orders`. */
  readonly base?: string;
  /** Whether the client uses TLS. */
  readonly isSecure?: boolean;
  /** Set by APIs that take every token as a bearer token, and remove `Bearer` from the header. */
  readonly isBearer?: boolean;
  /** Method, and path with the query, for tokens that are valid for a single request. */
  readonly act?: { readonly method: string; readonly path: string } | undefined;
  /** Left out if the host does not know it. */
  readonly source?: RequestSource | undefined;
  /** The request that these credentials were taken from, if they are a separate object. */
  readonly original?: Credentials;
  /** See `ApiRequest`. For a password that waits for its check. */
  isGone?(): boolean;
  hasLeft?(): boolean;
}
