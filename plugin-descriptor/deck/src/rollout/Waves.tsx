import { React } from '../deck';
import { capitalize, describeConcurrency, formatDuration, formatNumber, joinParts, pluralize } from '../format';
import type { Rollout, View, Wave } from '../views';
import { Truncated } from '../widgets';
import { Icon } from './Icon';
import { type Cluster, foldByState, isRunning } from './marks';

/** A larger wave shows its clusters as symbols without names. */
export const maxNamedClusters = 18;

const hasState = (wave: Wave, ...states: string[]) => wave.members.some((m) => states.includes(m.state));

/** Returns what a running rollout is waiting for. */
export function describePosition(rollout: Rollout): string {
  const { waves } = rollout;
  if (waves.length === 0) return `Preflight: running a dry run in ${pluralize(rollout.withoutWave.length, 'cluster')}`;
  const wave = waves.find((w) => hasState(w, 'pending', 'applying', 'progressing', 'soaking', 'verifying'));
  if (!wave) return 'Finishing the rollout';
  const position = `Wave ${waves.indexOf(wave) + 1} of ${waves.length}`;
  if (hasState(wave, 'progressing')) return `${position}: waiting for clusters to become healthy`;
  if (hasState(wave, 'verifying')) return `${position}: running verification Jobs`;
  return `${position}: ${hasState(wave, 'soaking') ? describeSoak(rollout, wave) : 'applying the change'}`;
}

function describeSoak(rollout: Rollout, wave: Wave): string {
  const total = formatDuration(wave.soakMs);
  if (isRunning(rollout) && hasState(wave, 'soaking')) {
    // Time does not count while the health of a member is unknown.
    const isPaused = rollout.reasonCode === 'Stalled' || wave.members.some((m) => m.state === 'soaking' && m.reason);
    return `${isPaused ? 'soak paused' : 'soaking'}, ${formatDuration(wave.soakLeftMs)} of ${total} left`;
  }
  if (wave.soakLeftMs === 0) return `soak ${total}, completed`;
  return isRunning(rollout) ? `soak ${total}` : `soak ${total}, not completed`;
}

export function Waves({ view, clusters }: { view: View<'rollout'>; clusters: Cluster[] }) {
  const { rollout, hasVerification } = view;
  if (rollout.waves.length === 0) return null;
  const admittedCount = clusters.length - rollout.withoutWave.length;
  return (
    <section>
      <div className="fl-line">
        <h6>Waves</h6>
        <span className="fl-muted">
          Preflight: no rejection in {formatNumber(admittedCount)} of {pluralize(clusters.length, 'cluster')}
        </span>
      </div>
      <Truncated limit={12}>
        {rollout.waves.map((wave, i) => {
          const members = clusters.filter((c) => c.wave === i + 1);
          const counts = foldByState(members).map((set) => `${formatNumber(set.length)} ${set[0].label.toLowerCase()}`);
          const settings = joinParts(
            describeConcurrency(wave.maxConcurrent, members.length),
            wave.soakMs > 0 && describeSoak(rollout, wave),
            hasVerification && describeVerification(wave),
          );
          return (
            <div key={i} className="fl-wave">
              <div className="fl-line">
                <span>
                  <b>Wave {i + 1}</b> · {counts.join(', ')}
                </span>
                <span className="fl-muted">{capitalize(settings)}</span>
              </div>
              <Cells clusters={members} />
            </div>
          );
        })}
      </Truncated>
    </section>
  );
}

function describeVerification({ members }: Wave): string {
  const passed = members.filter((m) => m.state === 'healthy' || m.reasonCode === 'Verified');
  return `${formatNumber(passed.length)} of ${formatNumber(members.length)} verified`;
}

function Cells({ clusters }: { clusters: Cluster[] }) {
  const isCompact = clusters.length > maxNamedClusters;
  // Screen readers skip the symbols of a large wave. The legend and the search list the same clusters.
  return (
    <div className={isCompact ? 'fl-cells fl-compact' : 'fl-cells'} aria-hidden={isCompact}>
      {clusters.map(({ account, shape, label }) => (
        <span
          key={account}
          role="img"
          className={isCompact ? undefined : `fl-chip fl-${shape}`}
          title={`${account}: ${label}`}
        >
          <Icon shape={shape} />
          {!isCompact && account}
        </span>
      ))}
    </div>
  );
}
