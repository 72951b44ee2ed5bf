/** The operator's two statements about a service: that it must be up, or that it is retired. Both need the grant of maintenance. */
import { useState } from "preact/hooks";
import type { ApiCall } from "../../api.ts";
import { Action, Confirm, unlessChanged } from "../action.tsx";
import { Field, Form } from "../form.tsx";
import { inText } from "../name.tsx";
import { OpenDialog } from "../open-dialog.tsx";
import type { ServiceHealth } from "./service-health.ts";
import { readServiceRecords } from "./service-history.ts";

function statementCall(method: "PUT" | "DELETE", statement: "required-services" | "retired-services", name: string, query = ""): ApiCall {
  return { method, path: `/v1/${statement}/${encodeURIComponent(name)}${query}`, repeatable: true };
}

async function readMinimum(name: string): Promise<number | undefined> {
  return (await readServiceRecords()).required.find(({ service }) => service === name)?.min;
}

async function whyNotNew(name: string): Promise<string | undefined> {
  const min = await readMinimum(name);
  return min === undefined ? undefined : `it is already required with a minimum of ${min}, which you can change on its page`;
}

/** @param min the minimum that the user has seen; undefined if the service was not required */
function unlessOtherMinimum(name: string, min: number | undefined): NonNullable<ApiCall["unless"]> {
  return unlessChanged(
    min,
    () => readMinimum(name),
    (one) => (one === undefined ? "not required" : `required with a minimum of ${one}`),
  );
}

interface StatementsProps {
  readonly name: string;
  /** undefined if the store knows nothing of it. */
  readonly health: ServiceHealth | undefined;
  readonly onDone: () => void;
}

export function ServiceStatements({ name, health, onDone }: StatementsProps) {
  const { state, min, instances = [] } = health ?? {};
  const shownName = inText(name);
  const canRetire = state !== "retired" && instances.every(({ status }) => status === "draining");
  return (
    <div class="bar">
      <OpenDialog trigger={min === undefined ? "Require …" : "Change the minimum …"} title={`Require ${shownName}`}>
        {(close) => <RequireForm name={name} min={min} onClose={close} onDone={onDone} />}
      </OpenDialog>
      {min !== undefined && (
        <Confirm
          trigger="Stop requiring …"
          title={`Stop requiring ${shownName}?`}
          label="Stop requiring"
          call={{ ...statementCall("DELETE", "required-services", name), unless: unlessOtherMinimum(name, min) }}
          done={`${shownName} is no longer required.`}
          onDone={onDone}
        >
          Without a usable instance, it is then down only while callers keep asking the store for it.
        </Confirm>
      )}
      {canRetire && (
        <Confirm
          trigger="Retire …"
          title={`Retire ${shownName}?`}
          label="Retire"
          call={statementCall("PUT", "retired-services", name)}
          done={`${shownName} is retired.`}
          onDone={onDone}
        >
          Its expired instances are forgotten. Until an instance registers again, it raises no alert, even if it is required or callers ask
          for it.
        </Confirm>
      )}
    </div>
  );
}

/** For a service that is not listed, because it has never started. */
export function RequireByName({ onDone }: Pick<StatementsProps, "onDone">) {
  return (
    <div class="bar">
      <OpenDialog trigger="Require a service …" title="Require a service">
        {(close) => <RequireForm name={undefined} min={undefined} onClose={close} onDone={onDone} />}
      </OpenDialog>
    </div>
  );
}

interface RequireFormProps {
  /** undefined: the form asks for it. */
  readonly name: string | undefined;
  /** The minimum so far. */
  readonly min: number | undefined;
  readonly onClose: () => void;
  readonly onDone: () => void;
}

function RequireForm({ onClose, onDone, ...given }: RequireFormProps) {
  const [typedName, setName] = useState("");
  const [typedMin, setMin] = useState(String(given.min ?? 1));
  const [shownMin] = useState(given.min);
  const name = given.name ?? typedName.trim();
  const min = typedMin.trim();
  const isMinValid = /^[1-9]\d*$/.test(min);
  const unless = given.name === undefined ? () => whyNotNew(name) : unlessOtherMinimum(name, shownMin);
  return (
    <Form>
      <p>A required service is down when it has had no usable instance for 20 seconds, even if nobody asks for it.</p>
      {given.name === undefined && <Field label="Service" value={typedName} onInput={setName} />}
      <Field
        label="Minimum of usable instances"
        type="number"
        value={typedMin}
        onInput={setMin}
        hint={isMinValid ? "With fewer, there is a warning." : "Enter a whole number of at least 1."}
      />
      <div class="bar">
        <Action
          label="Require"
          call={{ ...statementCall("PUT", "required-services", name, `?min=${min}`), unless }}
          done={`${inText(name)} is required.`}
          disabled={name === "" || !isMinValid}
          onDone={() => {
            onClose();
            onDone();
          }}
        />
      </div>
    </Form>
  );
}
