// These lists have one row for all clusters with the same result, like bridge/internal/group/pure/rolloutview.
import { React } from '../deck';
import { fold } from '../fold';
import { capitalize, formatResource, formatUser, joinParts } from '../format';
import type { Rollback, Rollout } from '../views';
import { Names, Note, Truncated } from '../widgets';
import { Icon } from './Icon';
import { compareUrgency, listMembers, type Mark, memberMark, rollbackMark } from './marks';

interface Outcome extends Mark {
  account: string;
  reason: string;
  /** The reason without details such as pod names. */
  summary?: string;
  resource?: string;
}

/** Shows why members failed, were skipped, or keep the rollout waiting. */
export function MemberReasons({ rollout }: { rollout: Rollout }) {
  const outcomes = listMembers(rollout)
    .map((m) => ({ ...m, ...memberMark(rollout, m) }))
    .filter(({ shape, reason }) => ['fail', 'warn', 'skip'].includes(shape) || (reason && shape !== 'ok'));
  return <Outcomes outcomes={outcomes} />;
}

export function RollbackResults({ rollback }: { rollback: Rollback }) {
  const outcomes = rollback.members.flatMap(({ account, state, reason, resources }) => [
    ...(reason || resources.length === 0 ? [{ ...rollbackMark(state), account, reason }] : []),
    ...resources.map((r) => ({ ...rollbackMark(r.state), account, reason: r.reason, resource: formatResource(r) })),
  ]);
  return (
    <section className="fl-rollback">
      <div className="fl-line">
        <h6>Rollback</h6>
        <span className="fl-muted">
          {joinParts(
            capitalize(rollback.summary),
            rollback.automatic ? 'automatic' : rollback.user && `by ${formatUser(rollback.user)}`,
          )}
        </span>
      </div>
      <Outcomes outcomes={outcomes} />
      {rollback.nextStep && <Note>{capitalize(rollback.nextStep)}</Note>}
    </section>
  );
}

function Outcomes({ outcomes }: { outcomes: Outcome[] }) {
  const keyOf = (o: Outcome) => JSON.stringify([o.label, o.resource, o.summary || o.reason]);
  const sets = fold(outcomes, keyOf).sort((a, b) => compareUrgency(a[0], b[0]) || b.length - a.length);
  return (
    <Truncated limit={4}>
      {sets.map((set) => {
        const { shape, label, resource, reason, summary } = set[0];
        return (
          <div key={keyOf(set[0])} className="fl-row">
            <Icon shape={shape} />
            <div>
              <p>
                <b>{label}</b> {resource} in <Names names={set.map((o) => o.account)} />
              </p>
              <p className="fl-reason">{set.every((o) => o.reason === reason) ? reason : summary || reason}</p>
            </div>
          </div>
        );
      })}
    </Truncated>
  );
}
