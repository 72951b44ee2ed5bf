/**
 * Returns a view of `target` in which `overrides` take precedence, for wrapping part of a port. Methods that are not overridden still run
 * with `target` as their `this`.
 */
export function overlay<T extends object>(target: T, overrides: Partial<T>): T {
  return new Proxy(target, {
    get: (_, property) => {
      if (Object.hasOwn(overrides, property)) return overrides[property as keyof T];
      const value: unknown = Reflect.get(target, property, target);
      return typeof value === "function" ? (value as (...args: unknown[]) => unknown).bind(target) : value;
    },
    set: (_, property, value) => Reflect.set(target, property, value, target),
  });
}
