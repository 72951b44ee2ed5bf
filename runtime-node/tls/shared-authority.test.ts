import { beforeAll, describe, expect, test } from "vitest";
import { Authority, hasOpenssl } from "../../test/helpers/authority.ts";
import { tempDir } from "../../test/helpers/temp-dir.ts";
import { readSettings } from "../config/config.ts";
import type { Settings } from "../config/settings.ts";
import { checkClientsAreNoPeers } from "./shared-authority.ts";
import { clientTls, memberTls } from "./tls-settings.ts";

describe.skipIf(!hasOpenssl())("the authority of clients", () => {
  let directory: string;
  let authorities: Record<"same" | "intermediate" | "other", Authority>;

  beforeAll(() => {
    directory = tempDir("tls");
    const same = new Authority(directory);
    authorities = { same, intermediate: new Authority(directory, "intermediate", same), other: new Authority(directory, "other") };
  });

  async function check(ofClients: keyof typeof authorities, more: Partial<Settings> = {}): Promise<void> {
    const { cert, key } = authorities.same.issue("member");
    const urls = ["https://127.0.0.1:1"];
    const settings: Settings = {
      ...readSettings({}, {}),
      ...{ "listen-client-urls": urls, "cert-file": cert, "key-file": key, "trusted-ca-file": authorities[ofClients].cert },
      ...{ "listen-peer-urls": urls, "peer-cert-file": cert, "peer-key-file": key, "peer-trusted-ca-file": authorities.same.cert },
      ...more,
    };
    const host = { directory, log: () => {}, nowMs: Date.now };
    checkClientsAreNoPeers(settings, await clientTls(settings, host), await memberTls(settings, host));
  }

  test.each(["same", "intermediate"] as const)("must not be accepted by members: %s", async (ofClients) => {
    await expect(check(ofClients)).rejects.toThrow("any client could act as a member: set --peer-cert-allowed-cn");
  });

  test("can be another one", () => check("other"));

  test.each<Partial<Settings>>([
    { "peer-cert-allowed-cn": "member" },
    { "peer-cert-allowed-hostname": "localhost" },
    { "listen-peer-urls": undefined },
  ])("can be that of the members with %o", (more) => check("same", more));
});
