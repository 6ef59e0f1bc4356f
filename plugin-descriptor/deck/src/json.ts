// Decoders for protobuf JSON. They supply omitted defaults, ignore unknown fields, and throw on a wrong type.

type Decoder<T> = (value: unknown) => T;

function scalar<T>(zero: T): Decoder<T> {
  return (value) => {
    if (typeof (value ?? zero) !== typeof zero) throw new TypeError(`expected a ${typeof zero}`);
    return (value ?? zero) as T;
  };
}

export const string = scalar('');
export const number = scalar(0);
export const boolean = scalar(false);

export function repeated<T>(decode: Decoder<T>): Decoder<T[]> {
  return (value) => {
    if (!Array.isArray(value ?? [])) throw new TypeError('expected an array');
    return asArray(value).map(decode);
  };
}

export function optional<T>(decode: Decoder<T>): Decoder<T | undefined> {
  return (value) => (value === undefined || value === null ? undefined : decode(value));
}

export function message<T>(fields: { [Name in keyof T]: Decoder<T[Name]> }): Decoder<T> {
  const decoders = Object.entries<Decoder<unknown>>(fields);
  return (value) => {
    if (!value || typeof value !== 'object' || Array.isArray(value)) throw new TypeError('expected an object');
    return Object.fromEntries(decoders.map(([name, decode]) => [name, decode(getField(value, name))])) as T;
  };
}

/** Returns a field of any value, and never throws. */
export function getField(value: unknown, name: string): unknown {
  return (value as Record<string, unknown> | undefined)?.[name];
}

/** Returns the value if it is an array, and otherwise an empty array. */
export function asArray(value: unknown): unknown[] {
  return Array.isArray(value) ? value : [];
}
