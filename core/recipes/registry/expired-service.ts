/** The reply of `GET /v1/expired-services`, for the server, the command line and the console. */

/** An instance whose TTL has ended. */
export interface ExpiredInstance {
  readonly id: string;
  /** Its URL, or else its host and port. */
  readonly address: string;
  readonly zone?: string | undefined;
  readonly version?: string | undefined;
  /** Why its health check was failing, if it was. */
  readonly output?: string | undefined;
  readonly incarnation: number;
  /** In milliseconds since 1970. */
  readonly expiredAt: number;
}

/** A service with instances that have expired. */
export interface ExpiredService {
  readonly service: string;
  /** Whether it has had no usable instance since. */
  readonly down: boolean;
  /** The newest first. */
  readonly instances: readonly ExpiredInstance[];
  /** Number of earlier ones, which are not remembered. */
  readonly omitted: number;
}
