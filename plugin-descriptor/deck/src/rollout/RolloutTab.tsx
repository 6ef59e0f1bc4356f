import { core, React, type SectionProps, type Stage } from '../deck';
import { capitalize, formatTime } from '../format';
import { usePolling } from '../usePolling';
import { fetchView, isTransient, type Problem, type Result, type View } from '../views';
import { ErrorBoundary, Note } from '../widgets';
import { isRollbackWaiting, isRollingBack, isRunning, listMembers } from './marks';
import { RolloutDetails, Warnings } from './RolloutDetails';
import { readFailure, readProgress, readWarnings } from './taskLog';

const pollInterval = 3_000;
const idlePollInterval = 20_000;
const pollDelayPerMember = 3;
const maxLogLines = 30;

export function RolloutTab(props: SectionProps) {
  const { name, current, stage } = props;
  // Deck highlights the first tab if the URL names none.
  const isSelected = current === name || current === undefined;
  return (
    <>
      <ErrorBoundary>
        <SelectWhenAdded {...props} />
      </ErrorBoundary>
      {isSelected && (
        <div className="step-section-details fl-tab">
          <ErrorBoundary
            key={stage.id}
            fallback={<Fallback stage={stage} problem={{ reasonCode: 'Unsupported', message: '' }} />}
          >
            <LiveRollout {...props} />
          </ErrorBoundary>
        </div>
      )}
    </>
  );
}
RolloutTab.title = 'rollout';

/** A stage gets the tab a moment after it starts. If its panel is open on Deck's default tab then, ours takes over. */
function SelectWhenAdded(props: SectionProps) {
  const [{ name, current, detailsSections, stateService }] = React.useState(props);
  React.useEffect(() => {
    if (current && current === detailsSections?.[1]?.title) {
      (stateService ?? core.ReactInjector?.$state)?.go('.', { details: name }, { location: 'replace' });
    }
  }, [name, current, detailsSections, stateService]);
  return null;
}

function LiveRollout({ application, execution, stage }: SectionProps) {
  const account = String(stage.context?.account ?? stage.context?.credentials);
  const poller = React.useMemo(
    () => ({
      load: () => fetchView('rollout', account, application.name, execution.id, stage.id),
      nextDelay: (result: Result<View<'rollout'>>) => nextDelay(result, stage.status, execution.status),
    }),
    [account, application.name, execution.id, execution.status, stage.id, stage.status],
  );
  const { view, problem, receivedAt } = usePolling(poller);
  if (!view) return <Fallback stage={stage} problem={problem} />;
  // The stage's message comes first, unless it repeats the rollout's own failure.
  const hasFailed = ['stopped', 'refused'].includes(view.rollout.state);
  return (
    <>
      {!hasFailed && <FailureMessage stage={stage} />}
      <div className="fl-root" role="status">
        {problem && receivedAt && (
          <Note>
            <b>Not live.</b> Last updated {formatTime(receivedAt)}. Retrying…<p>{capitalize(problem.message)}</p>
          </Note>
        )}
      </div>
      <div className={problem && 'fl-outdated'}>
        <RolloutDetails view={view} stage={stage} />
      </div>
      {hasFailed && <FailureMessage stage={stage} />}
    </>
  );
}

/** A rollout and its rollback can outlast the stage, and a running stage can start another rollout. */
function nextDelay({ view, problem }: Result<View<'rollout'>>, stageStatus: string, executionStatus: string) {
  if (!view) return isStarting(problem, stageStatus) ? pollInterval : undefined;
  const r = view.rollout;
  if (isRunning(r) || isRollingBack(r) || stageStatus === 'RUNNING') {
    return pollInterval + pollDelayPerMember * listMembers(r).length;
  }
  return isRollbackWaiting(r) || executionStatus === 'RUNNING' ? idlePollInterval : undefined;
}

function isStarting(problem: Problem | undefined, stageStatus: string): boolean {
  return problem?.reasonCode === 'RolloutNotFound' && stageStatus === 'RUNNING';
}

/** Shows what the stage itself has recorded. Without a problem, the view is still loading. */
function Fallback({ stage, problem }: { stage: Stage; problem?: Problem }) {
  const lines = readProgress(stage);
  return (
    <>
      <FailureMessage stage={stage} />
      <div className="fl-root fl-card">
        <section role="status">
          {!problem ? (
            'Loading the rollout…'
          ) : isStarting(problem, stage.status) ? (
            'Waiting for the rollout to start…'
          ) : (
            <Note>
              <b>Rollout details are unavailable.</b> {isTransient(problem) && 'Retrying…'}
              <p>{capitalize(problem.message)}</p>
            </Note>
          )}
        </section>
        <Warnings warnings={readWarnings(stage)} />
        {problem && (
          <section>
            <h6>Task log</h6>
            {lines.length > maxLogLines && (
              <details>
                <summary>Earlier entries</summary>
                <Log lines={lines.slice(0, -maxLogLines)} />
              </details>
            )}
            <Log lines={lines.slice(-maxLogLines)} />
            {stage.status === 'CANCELED' && (
              <p className="fl-muted">The log ends at the cancellation, so it does not show a later rollback.</p>
            )}
          </section>
        )}
      </div>
    </>
  );
}

function Log({ lines }: { lines: string[] }) {
  return (
    <div className="fl-log">
      {lines.map((line, i) => (
        <p key={i}>{line}</p>
      ))}
    </div>
  );
}

function FailureMessage({ stage }: { stage: Stage }) {
  const message = readFailure(stage);
  const plain = message ? <div className="alert alert-danger">{String(message)}</div> : null;
  if (!core.StageFailureMessage) return plain;
  return (
    <ErrorBoundary fallback={plain}>
      <core.StageFailureMessage stage={stage} message={message} />
    </ErrorBoundary>
  );
}
