/** The messages of a queue in pages, with why each of them waits, and the search by ID, group and state. */
import { useState } from "preact/hooks";
import type { ReplyOf } from "../../../core/api/v1/reply-types.ts";
import { send } from "../../api.ts";
import { AsCurl } from "../action.tsx";
import { Excerpt } from "../excerpt.tsx";
import { Failure, Nothing } from "../failure.tsx";
import { Choice, Field } from "../form.tsx";
import { Name } from "../name.tsx";
import { usePoll } from "../poll.ts";
import { Table } from "../table.tsx";
import { duration } from "../units.ts";
import { When } from "../when.tsx";
import { type Message, bodyText } from "./messages.ts";
import { QUEUE_POLL_MS, getQueue } from "./queue-states.ts";

const PAGE = 20;
const STATES = { visible: "Visible", delayed: "Delayed", retrying: "Retrying", inFlight: "In flight", dead: "Dead" };
const ABSENCES = {
  finished: "This message has finished.",
  gone: "This message has finished or was removed.",
  absent: "This message has finished or was removed, unless the queue never had it. The history that would tell is compacted.",
  unknown: "This ID is unknown: the queue never had such a message.",
};

interface QueueProps {
  readonly queue: string;
  /** Changes with the queue. */
  readonly revision: number;
}

/** Without a search, shows the next messages and those in flight. */
export function MessageLists(props: QueueProps) {
  const [typed, setTyped] = useState({ id: "", group: "", state: "all" });
  const [search, setSearch] = useState(typed);
  const { id, group, state } = search;
  const query = `state=${state}${group === "" ? "" : `&group=${encodeURIComponent(group)}`}`;
  return (
    <>
      <h2>Find messages</h2>
      <form
        class="bar"
        onSubmit={(event) => {
          event.preventDefault();
          setSearch({ ...typed, id: typed.id.trim() });
        }}
      >
        <Field label="Message ID" mono value={typed.id} onInput={(value) => setTyped({ ...typed, id: value })} />
        <Field label="Group" mono value={typed.group} onInput={(value) => setTyped({ ...typed, group: value })} />
        <Choice
          label="State"
          value={typed.state}
          options={{ all: "Any", ...STATES }}
          onInput={(value) => setTyped({ ...typed, state: value })}
        />
        <button>Search</button>
      </form>
      {id !== "" ? (
        <Lookup {...props} id={id} />
      ) : query !== "state=all" ? (
        <List key={query} {...props} of="Found" query={query} none="No message matches." />
      ) : (
        <>
          <h2>Next messages</h2>
          <List {...props} of="Next" query="state=visible" none="There are no visible messages." />
          <h2>Messages in flight</h2>
          <List {...props} of="In flight" query="state=inFlight" none="No consumer has a message now." />
        </>
      )}
    </>
  );
}

function Lookup({ queue, revision, id }: QueueProps & { readonly id: string }) {
  const call = getQueue(`${encodeURIComponent(queue)}/messages/${encodeURIComponent(id)}`);
  const read = (signal: AbortSignal) => send<ReplyOf<"GET /v1/queues/{name}/messages/{id}">>(call, signal);
  const { value, error } = usePoll(read, QUEUE_POLL_MS, id, revision);
  if (value === undefined) return error === undefined ? null : <Failure error={error} />;
  return "body" in value ? <Messages of="Found" messages={[value]} /> : <Nothing>{ABSENCES[value.state]}</Nothing>;
}

function List({ queue, revision, of, query, none }: QueueProps & Readonly<Record<"of" | "query" | "none", string>>) {
  const [cursors, setCursors] = useState<readonly string[]>([]);
  const page = (limit: number, after: string | undefined) =>
    getQueue(`${encodeURIComponent(queue)}/messages?${query}&limit=${limit}${after === undefined ? "" : `&after=${after}`}`);
  const call = page(PAGE, cursors.at(-1));
  const read = async (signal: AbortSignal) => {
    const messages = await send<readonly Message[]>(call, signal);
    const last = messages.at(-1)?.cursor;
    // A short page is not always the last one, because its size is limited too.
    const hasMore = last !== undefined && (await send<readonly Message[]>(page(1, last), signal)).length > 0;
    return { messages, next: hasMore ? last : undefined };
  };
  const { last, error } = usePoll(read, QUEUE_POLL_MS, call.path, revision);
  const next = last?.next;
  return (
    <>
      {error !== undefined && <Failure error={error} />}
      {last !== undefined && (last.messages.length === 0 ? <Nothing>{none}</Nothing> : <Messages of={of} messages={last.messages} />)}
      <div class="bar">
        {(next !== undefined || cursors.length > 0) && (
          <>
            <button disabled={cursors.length === 0} onClick={() => setCursors(cursors.slice(0, -1))}>
              Previous messages
            </button>
            <button disabled={next === undefined || next === cursors.at(-1)} onClick={() => next && setCursors([...cursors, next])}>
              More messages
            </button>
          </>
        )}
        {of !== "In flight" && <AsCurl call={call} />}
      </div>
    </>
  );
}

function Messages({ of, messages }: { readonly of: string; readonly messages: readonly Omit<Message, "cursor">[] }) {
  return (
    <Table label={`${of} messages`} columns={["ID", "Group", { number: "Priority" }, { number: "Deliveries" }, "Body", "Status"]}>
      {messages.map((message) => (
        <tr key={message.id} data-message={of}>
          <th scope="row" class="mono">
            {message.id}
          </th>
          <td class="mono">
            <Name text={message.group ?? ""} />
          </td>
          <td class="number">{message.priority}</td>
          <td class="number">{message.deliveries}</td>
          <td class="mono long">
            <Excerpt text={bodyText(message.body)} />
          </td>
          <td class="long">
            <Status message={message} />
          </td>
        </tr>
      ))}
    </Table>
  );
}

function Status({ message: { state, waits, consumer, until, error, reason, failedAtMs } }: { readonly message: Omit<Message, "cursor"> }) {
  const failure = error ?? reason;
  return (
    <>
      <span class="tag">{STATES[state]}</span>
      {consumer !== undefined && (
        <div>
          Taken by <Name text={consumer} />
        </div>
      )}
      {until !== undefined && (
        <div>
          Returns in <span>{duration(Math.max(0, Math.round((until - Date.now()) / 1_000)))}</span>
        </div>
      )}
      {waits.map(({ text, untilMs }) => (
        <div key={text}>
          Waits for <Name text={text} /> {untilMs !== undefined && <When ms={untilMs} />}
        </div>
      ))}
      {(failure ?? failedAtMs) !== undefined && (
        <div>
          Failed {failedAtMs !== undefined && <When ms={failedAtMs} />} {failure !== undefined && <Excerpt text={failure} />}
        </div>
      )}
    </>
  );
}
