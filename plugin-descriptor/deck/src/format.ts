import { core } from './deck';

export const formatNumber = (n: number) => n.toLocaleString('en-US');

export const pluralize = (n: number, noun: string) => `${formatNumber(n)} ${noun}${n === 1 ? '' : 's'}`;

export const capitalize = (text: string) => text.charAt(0).toUpperCase() + text.slice(1);

/** Returns a user's name as the console shows it. */
export const formatUser = (name: string) => (name === 'admin.tokenFile' ? 'admin token' : name);

/** Joins the parts that are set. */
export const joinParts = (...parts: (string | false | undefined)[]) => parts.filter(Boolean).join(' · ');

/** Returns a text such as "3m 30s". */
export function formatDuration(ms: number): string {
  const seconds = Math.ceil(ms / 1000);
  const parts = [`${Math.floor(seconds / 3600)}h`, `${Math.floor(seconds / 60) % 60}m`, `${seconds % 60}s`];
  return parts.filter((part) => !part.startsWith('0')).join(' ') || '0s';
}

/** Returns a time in Deck's format and time zone. */
export function formatTime(time: string | number): string {
  const date = new Date(time);
  return core.timestamp?.(date.getTime()) ?? date.toLocaleString();
}

export function formatResource({ kind, namespace, name }: { kind: string; namespace: string; name: string }): string {
  return [kind.toLowerCase(), namespace, name].filter(Boolean).join(name ? '/' : ' in ');
}

/** Returns a text such as "10 at a time", or false if the limit does not restrict the wave. */
export function describeConcurrency(limit: number, memberCount: number): string | false {
  return limit > 0 && limit < memberCount && `${limit} at a time`;
}
