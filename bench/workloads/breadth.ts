/**
 * The cost of each feature at a usual size and at ten times that, to find those that grow faster than their work. It is measured in CPU
 * time and requests, so a case runs once, and a busy machine changes little. Only on Linux.
 */
import { ACCESS_CASES } from "../breadth/access.ts";
import type { Case } from "../breadth/case.ts";
import { CONFIGURATION_CASES } from "../breadth/configuration.ts";
import { COORDINATION_CASES } from "../breadth/coordination.ts";
import { KEY_CASES } from "../breadth/keys.ts";
import { MeasuredMember } from "../breadth/measured-member.ts";
import { MESSAGE_CASES } from "../breadth/messages.ts";
import { BEFORE_SIZES, SMALLER } from "../breadth/table.ts";
import { withCleanup } from "../cleanup.ts";
import { type Contender, contenders } from "../contender.ts";
import type { Sample } from "../rounds.ts";
import type { Progress, Row } from "../row.ts";

const CASES = [...KEY_CASES, ...CONFIGURATION_CASES, ...MESSAGE_CASES, ...COORDINATION_CASES, ...ACCESS_CASES];
const GROWTH = 10;

/** A row has the figure at the larger size. Only another release is measured beside it, because etcd has few of the features. */
export async function breadth({ progress, only }: { readonly progress: Progress; readonly only: string }): Promise<Row[]> {
  const [ours, other] = contenders();
  const rows: Row[] = [];
  for (const one of CASES.filter(({ name }) => name.includes(only))) {
    const [small, large] = [one.size, one.size * GROWTH];
    const sizes = `${small.toLocaleString("en-US")} → ${large.toLocaleString("en-US")} ${one.unit}`;
    progress(`breadth, ${one.name}: ${sizes}`);
    const [smaller, larger] = [await samplesOf(ours, one, small), await samplesOf(ours, one, large)];
    // An earlier release may lack an operation.
    const earlier = other?.command && (await samplesOf(other, one, large, (error) => progress(`${other.name}: ${String(error)}`)));
    for (const [operation, sample] of larger) {
      for (const [measure, value] of Object.entries(sample)) {
        const atMost = one.targets?.[operation]?.[measure];
        rows.push({
          workload: operation + BEFORE_SIZES + sizes,
          measure,
          ours: value,
          etcd: earlier?.get(operation)?.[measure],
          others: { [SMALLER]: smaller.get(operation)![measure]! },
          ...(atMost !== undefined && { target: { of: "ours", atMost } }),
        });
      }
    }
  }
  return rows;
}

/** @param onError makes it return what was measured before an error */
function samplesOf(contender: Contender, one: Case, size: number, onError?: (error: unknown) => void): Promise<Map<string, Sample>> {
  return withCleanup(async (defer) => {
    if (contender.command === undefined) throw new Error(`${contender.api} lacks the features of this workload`);
    const server = await contender.start(undefined, { flags: one.flags ?? [] });
    defer(() => server.stop());
    const member = await MeasuredMember.of(server, contender.command(), defer);
    await one.run(member, size).catch(onError);
    return member.samples;
  });
}
