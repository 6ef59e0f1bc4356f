export type NonEmpty<T> = [T, ...T[]];

/** Groups the items that have equal keys, in the order of their first appearance. */
export function fold<T>(items: T[], keyOf: (item: T) => unknown): NonEmpty<T>[] {
  const sets = new Map<string, NonEmpty<T>>();
  for (const item of items) {
    const key = JSON.stringify(keyOf(item));
    const set = sets.get(key);
    if (set) set.push(item);
    else sets.set(key, [item]);
  }
  return [...sets.values()];
}
