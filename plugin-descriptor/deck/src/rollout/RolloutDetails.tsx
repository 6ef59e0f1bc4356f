import { React, type Stage } from '../deck';
import { capitalize, formatNumber, joinParts, pluralize } from '../format';
import type { Rollout, View } from '../views';
import { Note, Truncated } from '../widgets';
import { Changes, describeImageChange } from './Changes';
import { Icon } from './Icon';
import { isRunning, listClusters, listMembers, rolloutMark } from './marks';
import { Progress } from './Progress';
import { MemberReasons, RollbackResults } from './Reasons';
import { readWarnings } from './taskLog';
import { describePosition, Waves } from './Waves';

/** Shows the outcome and its reasons first, so that they are visible without scrolling in any size of group. */
export function RolloutDetails({ view, stage }: { view: View<'rollout'>; stage: Stage }) {
  const { rollout, consoleUrl } = view;
  const clusters = listClusters(rollout);
  const { shape, label } = rolloutMark(rollout);
  return (
    <div className="fl-root fl-card fl-rollout">
      <section>
        <div className="fl-line" role="status">
          <b className="fl-headline">{describeOutcome(rollout)}</b>
          <span className={`fl-chip fl-state fl-${shape}`}>
            <Icon shape={shape} />
            {label}
          </span>
        </div>
        <p className="fl-muted">
          {joinParts(capitalize(`${rollout.verb} ${rollout.target}`.trim()), describeImageChange(rollout.diff))}
        </p>
        <Progress clusters={clusters} />
        <Status rollout={rollout} stage={stage} />
      </section>
      {rollout.rollback && <RollbackResults rollback={rollout.rollback} />}
      <div className="fl-columns">
        <Waves view={view} clusters={clusters} />
        {rollout.diff && <Changes diff={rollout.diff} />}
      </div>
      <Warnings warnings={readWarnings(stage, rollout.id)} />
      <section className="fl-line fl-muted fl-footer">
        <span>
          Group {rollout.group} · rollout {rollout.id}
        </span>
        {/^https?:\/\//.test(consoleUrl) && (
          <a className="fl-link" href={consoleUrl} target="_blank" rel="noopener noreferrer">
            Open in the Fairlead console
          </a>
        )}
      </section>
    </div>
  );
}

function describeOutcome(rollout: Rollout): string {
  const members = listMembers(rollout);
  const changed = `${formatNumber(members.filter((m) => m.changed).length)} of ${pluralize(members.length, 'cluster')} changed`;
  const restored = rollout.rollback?.members.filter((m) => m.state === 'restored' || m.state === 'unhealthy');
  return restored ? `${changed}, ${formatNumber(restored.length)} restored` : changed;
}

function Status({ rollout, stage }: { rollout: Rollout; stage: Stage }) {
  const { state, reason, abortEffect, rollback } = rollout;
  if (state === 'complete') return <MemberReasons rollout={rollout} />;
  const isCanceling = isRunning(rollout) && stage.status === 'CANCELED';
  const isOnTrack = isRunning(rollout) && !isCanceling && !reason;
  const hasFailed = !isRunning(rollout) && state !== 'partial';
  return (
    <Note tone={hasFailed ? 'fail' : isOnTrack ? 'active' : 'warn'}>
      {isCanceling && (
        <p>
          <b>The stage was canceled.</b> Waiting for the rollout to stop.
          {abortEffect === 'rollback-follows' && ' The changed clusters will then be rolled back.'}
          {abortEffect === 'changes-kept' && ' The changed clusters keep the change.'}
        </p>
      )}
      <p>{isOnTrack ? describePosition(rollout) : capitalize(reason)}</p>
      {hasFailed && !rollback && listMembers(rollout).some((m) => m.changed) && (
        <p>The changed clusters were not rolled back.</p>
      )}
      <MemberReasons rollout={rollout} />
    </Note>
  );
}

export function Warnings({ warnings }: { warnings: string[] }) {
  if (warnings.length === 0) return null;
  return (
    <section>
      <h6>Warnings</h6>
      <Truncated limit={3}>
        {[...new Set(warnings)].map((text) => (
          <div key={text} className="fl-row">
            <Icon shape="warn" />
            <p>{text}</p>
          </div>
        ))}
      </Truncated>
    </section>
  );
}
