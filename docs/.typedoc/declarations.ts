/** Reads the SDK's declarations and their JSDoc with TypeDoc. */
// oxlint-disable typescript/no-redundant-type-constituents -- the types of TypeDoc are unknown until it is installed here
import { join } from "node:path";
import {
  Application,
  DeclarationReflection,
  type ProjectReflection,
  ReferenceReflection,
  type Reflection,
  ReflectionKind,
  type SignatureReflection,
  type SomeType,
  UnknownType,
  makeRecursiveVisitor,
} from "typedoc";
import { ENTRIES, LOW_LEVEL } from "./contents.ts";

const ROOT = join(import.meta.dirname, "..", "..");

export async function readProject(): Promise<ProjectReflection> {
  const app = await Application.bootstrapWithPlugins({
    entryPoints: ENTRIES.map(({ source }) => join(ROOT, source).replaceAll("\\", "/")),
    tsconfig: join(import.meta.dirname, "tsconfig.json"),
    plugin: [import.meta.resolve("typedoc-plugin-missing-exports")],
    basePath: ROOT,
    readme: "none",
    sort: ["source-order"],
    excludeExternals: true,
    excludeInternal: true,
    excludeProtected: true,
    disableGit: true,
    sourceLinkTemplate: "{path}",
    skipErrorChecking: true, // `npm run types` does that, with the project's own compiler
    logLevel: "Error",
  });
  const project = await app.convert();
  if (project === undefined || app.logger.hasErrors()) throw new Error("TypeDoc could not read the SDK");
  // TypeDoc prints a method of an inline object type as `any`.
  for (const method of project.getReflectionsByKind(ReflectionKind.Method) as DeclarationReflection[]) {
    if (!method.parent!.kindOf(ReflectionKind.TypeLiteral)) continue;
    const [{ parameters = [], type }] = method.signatures!;
    const list = parameters.map(({ name, flags, type: of }) => `${name}${flags.isOptional ? "?" : ""}: ${String(of)}`);
    method.type = new UnknownType(`(${list.join(", ")}) => ${String(type)}`);
  }
  removeInheritedComments(project);
  return project;
}

/** TypeDoc gives a type without a comment that of its base type, which describes something else. */
function removeInheritedComments(project: ProjectReflection): void {
  const summaryOf = (one: Reflection | undefined): string | undefined => one?.comment?.summary.map(({ text }) => text).join("");
  const types = project.getReflectionsByKind(ReflectionKind.ClassOrInterface) as DeclarationReflection[];
  const inheriting = types.filter((one) =>
    [...(one.extendedTypes ?? []), ...(one.implementedTypes ?? [])].some(
      (base) => base.type === "reference" && summaryOf(base.reflection) === summaryOf(one),
    ),
  );
  for (const one of inheriting) delete one.comment;
}

/** The path of a declaration's module, without `.ts`. */
export const moduleOf = ({ sources }: DeclarationReflection): string => sources![0]!.fileName.replace(/\.ts$/, "");

/** The declarations that a type mentions. */
export function mentionedBy(part: Reflection | SomeType | undefined, found = new Set<DeclarationReflection>()): Set<DeclarationReflection> {
  if (part === undefined) return found;
  if ("traverse" in part) {
    mentionedBy((part as DeclarationReflection).type, found);
    part.traverse((child) => void mentionedBy(child, found));
    return found;
  }
  part.visit(
    makeRecursiveVisitor({
      reference: ({ reflection }) => void (reflection instanceof DeclarationReflection && found.add(reflection)),
      reflection: ({ declaration }) => void mentionedBy(declaration, found),
    }),
  );
  return found;
}

/** Types of the store's internals and of the transport, which only appear in low-level interfaces. */
const INTERNAL = /^(core\/(store|raft)\/|client\/wire\/wire$)/;

/**
 * The exports, and the types that they mention but that no entry point exports.
 * @returns for each declaration, the first entry point that exports it, or undefined
 */
export function declarationsOf(project: ProjectReflection): Map<DeclarationReflection, string | undefined> {
  const all = new Map<DeclarationReflection, string | undefined>();
  for (const { name, source } of ENTRIES) {
    const module = project.children!.find((one) => `${one.name}.ts` === source)!;
    for (const child of module.children!) {
      const declaration = child instanceof ReferenceReflection ? (child.getTargetReflectionDeep() as DeclarationReflection) : child;
      if (child.name !== "<internal>" && !all.has(declaration)) all.set(declaration, name);
    }
  }
  // TypeDoc has a copy of an unexported type for each entry point that mentions it.
  const seen = new Set([...all.keys()].map(keyOf));
  for (const declaration of all.keys()) {
    if (LOW_LEVEL.has(declaration.name)) continue;
    for (const type of mentionedBy(declaration)) {
      if (type.parent?.name !== "<internal>" || seen.has(keyOf(type)) || INTERNAL.test(moduleOf(type))) continue;
      seen.add(keyOf(type));
      all.set(type, undefined);
    }
  }
  return all;
}

/** Identifies a declaration and its copies. */
export const keyOf = (declaration: DeclarationReflection): string => `${declaration.sources?.[0]?.fileName} ${declaration.name}`;

/** The overloads of a function, a method, or a property whose value is a function. */
export const signaturesOf = ({ signatures, type }: DeclarationReflection): SignatureReflection[] =>
  signatures ?? (type?.type === "reflection" ? type.declaration.signatures : undefined) ?? [];

/** How the reference names a member: `q.lock`, `Queue.put` or `new Queue`. */
export function pathOf(member: DeclarationReflection): string {
  const { name } = member.parent!;
  if (member.kindOf(ReflectionKind.Constructor)) return `new ${name}`;
  return `${name === "Client" || name === "FullClient" ? "q" : name}.${member.name}`;
}

/** The members of a type, without those that a class inherits. */
export const membersOf = (owner: DeclarationReflection): DeclarationReflection[] =>
  (owner.children ?? []).filter(({ flags }) => !(flags.isInherited && owner.kindOf(ReflectionKind.Class)));
