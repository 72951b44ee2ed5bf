/**
 * The labels of an instance: optional texts that describe it, such as its zone. The API, expiry records, the timeline, Prometheus targets
 * and the console take them from here. After a text field is added to `ServiceInfo`, the compiler asks for its title.
 */
import type { Label, ServiceInfo } from "./services.ts";

/** The labels that an instance has. */
export type Labels = Readonly<Pick<ServiceInfo, Label>>;

const TITLES: Readonly<Record<Label, string>> = { zone: "Zone", version: "Version" };

/** The names of all labels. */
export const LABELS = /* @__PURE__ */ Object.keys(TITLES) as readonly Label[];

/** The headings of their columns, in the order of `LABELS`. */
export const LABEL_TITLES: readonly string[] = /* @__PURE__ */ Object.values(TITLES);

/** Makes an object with a value for each label. */
export function mapLabels<T>(valueFor: (label: Label) => T): Record<Label, T> {
  return Object.fromEntries(LABELS.map((label) => [label, valueFor(label)])) as Record<Label, T>;
}

/** The names and values of the labels that are set. */
export function labelEntries(labels: Labels): [Label, string][] {
  return LABELS.flatMap((label) => (labels[label] === undefined ? [] : [[label, labels[label]]]));
}
