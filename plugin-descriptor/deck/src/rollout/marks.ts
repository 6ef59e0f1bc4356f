// This file chooses the symbols and labels of states, like bridge/internal/console/rollout_marks.go. An unknown state
// is never green.
import { fold, type NonEmpty } from '../fold';
import { capitalize } from '../format';
import type { Member, Rollout } from '../views';

const progressOrder = ['ok', 'applied', 'undo', 'soak', 'active', 'warn', 'fail', 'skip', 'wait'] as const;
export type Shape = (typeof progressOrder)[number];
const urgencyOrder: Shape[] = ['fail', 'warn', 'active', 'soak', 'skip', 'undo', 'wait', 'applied', 'ok'];

export interface Mark {
  shape: Shape;
  label: string;
}

/** A member with its latest state, which is its state in the rollback if it has one. */
export interface Cluster extends Mark {
  account: string;
  reason: string;
  /** The number of the member's wave, or 0. */
  wave: number;
}

const mark = (shape: Shape, label: string): Mark => ({ shape, label: capitalize(label || 'unknown') });

export const compareUrgency = (a: Mark, b: Mark) => urgencyOrder.indexOf(a.shape) - urgencyOrder.indexOf(b.shape);

export const isRunning = (r: Rollout) => r.state === 'running';

export const isRollingBack = (r: Rollout) => r.rollback?.state === 'pending' || r.rollback?.state === 'running';

/** Reports whether the rollback has ended, but will resume when a cluster reconnects. */
export const isRollbackWaiting = (r: Rollout) => !isRollingBack(r) && r.abortEffect === 'rollback-stopped';

export const listMembers = (r: Rollout) => [...r.withoutWave, ...r.waves.flatMap((wave) => wave.members)];

export function rolloutMark(r: Rollout): Mark {
  if (isRollingBack(r)) return mark('active', 'rolling back');
  if (r.rollback?.state === 'complete') {
    return mark(r.rollback.members.every((m) => m.state === 'restored') ? 'undo' : 'warn', 'rolled back');
  }
  if (r.rollback) return mark('fail', isRollbackWaiting(r) ? 'rollback waiting' : 'rollback incomplete');
  if (r.state === 'complete') return mark('ok', r.state);
  if (r.state === 'partial') return mark('warn', r.state);
  if (!isRunning(r)) return mark('fail', r.state === 'refused' ? 'rejected' : r.state);
  return ['Paused', 'Stopping', 'Stalled'].includes(r.reasonCode)
    ? mark('warn', r.reasonCode)
    : mark('active', r.state);
}

export function memberMark(r: Rollout, { state, reasonCode, degraded }: Member): Mark {
  if (reasonCode === 'Verified') return mark('ok', 'verified');
  if (reasonCode === 'NotVerified') return mark('warn', 'not verified');
  if (state === 'healthy') return mark('ok', state);
  if (state === 'applied') return mark('applied', state);
  if (state === 'failed') return mark('fail', state);
  if (state === 'skipped') return mark('skip', state);
  if (state === 'pending') return mark('wait', isRunning(r) ? state : 'not started');
  if (!isRunning(r)) return mark('warn', state === 'progressing' ? 'not healthy' : 'outcome unknown');
  if (degraded) return mark('warn', 'degraded');
  if (state === 'soaking') return mark('soak', state);
  return mark(['applying', 'progressing', 'verifying'].includes(state) ? 'active' : 'warn', state);
}

/** Returns the mark of a member or a resource in a rollback. */
export function rollbackMark(state: string): Mark {
  if (state === 'restored' || state === 'removed') return mark('undo', state);
  if (state === 'not restored' || state === 'failed') return mark('fail', state);
  if (state === 'pending') return mark('active', 'restoring');
  if (state === 'kept') return mark('skip', state);
  return mark('warn', state === 'unhealthy' ? 'restored, not healthy' : state);
}

export function listClusters(r: Rollout): Cluster[] {
  const rollbacks = new Map(r.rollback?.members.map((m) => [m.account, m]));
  return [r.withoutWave, ...r.waves.map((wave) => wave.members)].flatMap((members, wave) =>
    members.map((m) => {
      const rollback = rollbacks.get(m.account);
      const latest = rollback ? rollbackMark(rollback.state) : memberMark(r, m);
      return { ...latest, account: m.account, reason: rollback?.reason || m.reason, wave };
    }),
  );
}

/** Groups clusters by state, starting with the most advanced state. */
export function foldByState(clusters: Cluster[]): NonEmpty<Cluster>[] {
  return fold(clusters, (c) => c.label).sort(
    ([a], [b]) => progressOrder.indexOf(a.shape) - progressOrder.indexOf(b.shape),
  );
}
