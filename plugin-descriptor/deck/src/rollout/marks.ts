// This file chooses the symbols and labels of states, with the console's rules.
import rules from '../../../../bridge/internal/admin/console/rollout_marks.json';
import { fold, type NonEmpty } from '../fold';
import { capitalize } from '../format';
import type { Member, Rollout } from '../views';

const urgencyOrder = ['fail', 'warn', 'active', 'soak', 'skip', 'undo', 'wait', 'applied', 'ok'] as const;
export type Shape = (typeof urgencyOrder)[number];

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

/** Returns the mark of the first rule that applies. Without one, it returns a warning. */
function findMark(kind: 'rollout' | 'member' | 'rollback', fields: { state: string; [name: string]: unknown }): Mark {
  const rule = rules[kind].find(({ when }) => Object.entries(when).every(([name, value]) => fields[name] === value));
  return { shape: (rule?.shape ?? 'warn') as Shape, label: rule?.label ?? capitalize(fields.state || 'unknown') };
}

export const compareUrgency = (a: Mark, b: Mark) => urgencyOrder.indexOf(a.shape) - urgencyOrder.indexOf(b.shape);

export const isRunning = (r: Rollout) => r.state === 'running';

export const isRollingBack = (r: Rollout) => r.rollback?.state === 'pending' || r.rollback?.state === 'running';

/** Reports whether the rollback has ended, but will resume when a cluster reconnects. */
export const isRollbackWaiting = (r: Rollout) => !isRollingBack(r) && r.abortEffect === 'rollback-stopped';

export const listMembers = (r: Rollout) => [...r.withoutWave, ...r.waves.flatMap((wave) => wave.members)];

export function rolloutMark({ rollback, ...fields }: Rollout): Mark {
  const allRestored = rollback?.members.every((m) => m.state === 'restored');
  return findMark('rollout', { ...fields, hasRollback: !!rollback, rollback: rollback?.state, allRestored });
}

export const memberMark = (r: Rollout, m: Member) => findMark('member', { ...m, ended: !isRunning(r) });

/** Returns the mark of a member or a resource in a rollback. */
export const rollbackMark = (state: string) => findMark('rollback', { state });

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
    ([a], [b]) => rules.progressOrder.indexOf(a.shape) - rules.progressOrder.indexOf(b.shape),
  );
}
