/** A text WebSocket, as any host can provide it. */
export interface TextSocket {
  /** Messages of this size or more are not delivered. Default: unlimited. */
  readonly messageBytesMax?: number;
  /** Resolves when the client is ready for more, or has disconnected. Does nothing on a closed socket. */
  send(text: string): Promise<void>;
  /** Like `send`, for a fragment (RFC 6455 section 5.4). Other messages wait for the last one. Omitted if the host cannot fragment. */
  sendPart?(text: string, isLast: boolean): Promise<void>;
  /** @param code as in RFC 6455 section 7.4.1 */
  close(code: number, reason: string): void;
  /** Sets the only listener. */
  onMessage(listener: (text: string) => void): void;
  /** Sets the only listener. It is called once, immediately if the socket is already closed. */
  onClose(listener: () => void): void;
  /** Pauses or resumes incoming messages. Omitted if the host has no backpressure. */
  hold?(isHeld: boolean): void;
}
