/** Port for rendering the metrics of this process. Implementation: adapters/prometheus. */
import type { Credentials } from "../access/credentials.ts";

export interface Metrics {
  /** Content type of the page. */
  readonly contentType: string;
  /**
   * The page with the current values, as UTF-8 text. This is slow, and called once per scrape.
   * @param reader for pages whose content depends on who asks
   */
  render(reader?: Credentials): Promise<string>;
}
